"""One run of kubectl: its flags, its requests and the kinds that the server has."""

import re
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Generator
from contextlib import aclosing, asynccontextmanager, contextmanager
from dataclasses import dataclass, field
from typing import Any, override
from urllib.parse import quote, urlencode

import orjson

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.api.values.go_durations import duration_ns
from kajitori.api.values.go_text import quoted
from kajitori.client.discovery import discover
from kajitori.client.kinds import named
from kajitori.client.verbs import error_of
from kajitori.client.wire import WireResponse, lines, read_all, warnings_in
from kajitori.kit.clock import within
from kajitori.kit.translations import Message
from kajitori.learn.shell.call import Call
from kajitori.learn.shell.flags import Flags
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.kubeconfig import resolve_context
from kajitori.learn.shell.kubectl.printing import Printer, printer_for
from kajitori.learn.shell.other_clusters import explain_absence
from kajitori.learn.shell.suggestions import suggest

STRATEGIC, MERGE = "application/strategic-merge-patch+json", "application/merge-patch+json"
JSON_PATCH = "application/json-patch+json"
_DRY_RUNS = {"none": "", "false": "", "true": "client", "client": "client", "server": "server"}
_VALIDATIONS = {"true": "Strict", "strict": "Strict", "warn": "Warn", "false": "Ignore", "ignore": "Ignore"}
_SUFFIXES = {"": "", "client": " (dry run)", "server": " (server dry run)"}


@dataclass(slots=True)
class Target:
    """An object, or a collection if it has no name. `source` is the file that it came from."""

    kind: Resource
    name: str = ""
    namespace: str = ""
    obj: Object = field(default_factory=dict)
    source: str = ""

    def path(self, subresource: str = "") -> str:
        return self.kind.path(self.namespace, quote(self.name, safe=":"), subresource)

    @property
    def collection(self) -> str:
        return self.kind.path(self.namespace)

    @property
    def kind_name(self) -> str:
        return f"{self.kind.kind.lower()}.{self.kind.group}".rstrip(".")

    @override
    def __str__(self) -> str:
        return f"{self.kind_name}/{self.name}"


class Kubectl:
    """`name` is that of the command, such as `rollout undo`. `errors` are printed when it ends, and `hints` after
    them if there are any. Raises Error."""

    def __init__(self, call: Call, name: str, flags: Flags) -> None:
        self.call, self.name, self.flags, self.clock = call, name, flags, call.context.clock
        self.connection = call.context.connection
        is_offline = name.startswith("config")
        namespace, token = ("default", "") if is_offline else resolve_context(call.context, flags.text("context"))
        self.token = flags.text("token") or token
        self.namespace = flags.text("namespace") or namespace
        if not re.fullmatch(r"[\w-][\w.-]*", self.namespace, re.ASCII):
            raise Error(f"invalid namespace {quoted(self.namespace)}: it may have only letters, digits and '-'")
        self.all_namespaces = flags.is_on("all-namespaces")
        self.errors: list[Exception] = []
        self.hints: list[str] = []
        self.manager = "kubectl-client-side-apply" if name in ("apply", "diff") else f"kubectl-{name.split()[0]}"
        self._warned: set[str] = set()
        if (dry_run := _DRY_RUNS.get(value := flags.text("dry-run", "none"))) is None:
            raise Error(f'Invalid dry-run value ({value}). Must be "none", "server", or "client".')
        if value in ("true", "false"):
            self.note(f"--dry-run is deprecated and can be replaced with --dry-run={dry_run or 'none'}.")
        if "record" in flags:
            self.note("Flag --record has been deprecated, --record will be removed in the future")
        self.dry_run, self.suffix = dry_run, _SUFFIXES[dry_run]
        if (validation := _VALIDATIONS.get(value := flags.text("validate", "strict"))) is None:
            raise Error(
                f"invalid - validate option {quoted(value)}; must be one of: strict (or true), warn, ignore (or false)"
            )
        self.validation = validation
        self.timeout_s = self.duration_s("timeout", "30s" if name == "wait" else "0")
        self.printer: Printer | None = printer_for(flags, has_tables=name in ("get", "api-resources"))

    @property
    def has_manifests(self) -> bool:
        return "filename" in self.flags or "kustomize" in self.flags

    def say(self, line: str) -> None:
        self.call.out(line + "\n")

    def note(self, line: str) -> None:
        self.call.err(line + "\n")

    def warn(self, text: str) -> None:
        if text not in self._warned:
            self._warned.add(text)
            self.note(f"Warning: {text}")

    def note_none(self, *, namespaced: bool = True, what: str = "resources") -> None:
        is_local = namespaced and not self.all_namespaces
        message = f"No {what} found in {self.namespace} namespace." if is_local else f"No {what} found"
        self.note("\n".join((message, *explain_absence(self.call.context, self.namespace, message))))
        if namespaced:
            self.note_components()

    def explain(self, kind: str) -> None:
        """See `Containers.explain`."""
        if containers := self.call.context.containers:
            containers.explain(self.call.context.namespace, kind)

    def note_components(self) -> None:
        if not self.all_namespaces and self.namespace == "kube-system" and self.call.context.containers:
            note = Message("[The playground's store, proxy, DNS server and Ingress do not run as pods.]")
            self.note(self.call.context.translate(note))

    def report(self, target: Target, operation: str) -> None:
        """Prints what was done, or the object if `-o` asks for it."""
        name = f"scale.autoscaling/{target.name}" if self.flags.text("subresource") == "scale" else target
        self.call.out(self.printer(target.obj) if self.printer else f"{name} {operation}{self.suffix}\n")

    def usage(self, message: str) -> Error:
        return Error(f"{message}\nSee 'kubectl {self.name} -h' for help and examples")

    def duration_s(self, flag: str, default: str = "0") -> float:
        try:
            return duration_ns(text := self.flags.text(flag, default)) / 1e9
        except ValueError as error:
            reason = f"time: missing unit in duration {quoted(text)}" if text.isdigit() else error
            raise Error(
                f'invalid argument {quoted(text)} for "--{flag}" flag: {reason}\n'
                f"See 'kubectl {self.name} --help' for usage."
            ) from None

    async def in_time(self, work: Awaitable[None]) -> None:
        """Raises TimeoutError after `--timeout`."""
        await (within(self.clock, self.timeout_s, work) if self.timeout_s > 0 else work)

    @contextmanager
    def continuing(self) -> Generator[None]:
        """An error with one object does not stop the work on the others."""
        try:
            yield
        except (Error, StatusError) as error:
            self.errors.append(error)

    async def read(self, path: str, accept: str = "application/json", **query: Any) -> Object:
        return await self._request("GET", _with_query(path, query), b"", {"Accept": accept})

    async def items(self, path: str, **query: Any) -> list[Object]:
        return (await self.read(path, **query)).get("items") or []

    async def write(
        self, method: str, path: str, body: Any, media_type: str = "application/json", **query: Any
    ) -> Object:
        manager = "" if method == "DELETE" else self.flags.text("field-manager", self.manager)
        query = {"fieldManager": manager, "dryRun": "All" if self.dry_run else "", **query}
        return await self._request(
            method,
            _with_query(path, query),
            body if isinstance(body, bytes) else orjson.dumps(body),
            {"Content-Type": media_type},
        )

    async def _request(self, method: str, target: str, body: bytes, headers: dict[str, str]) -> Object:
        response = await self.connection.request(method, target, body, headers)
        for text in warnings_in(response.headers):
            self.warn(text)
        if not 200 <= response.status < 300:
            raise error_of(response)
        document: Object = orjson.loads(response.body)
        return document

    @asynccontextmanager
    async def stream(self, path: str, accept: str = "", **query: Any) -> AsyncGenerator[AsyncIterator[bytes]]:
        async with self.connection.stream(_with_query(path, query), accept) as (status, pieces):
            if status >= 300:
                raise error_of(WireResponse(status, {}, await read_all(pieces)))
            yield pieces

    async def watch(self, path: str, accept: str = "", **query: Any) -> AsyncGenerator[tuple[str, Object]]:
        """The type and object of each event, until the server ends the watch."""
        async with self.stream(path, accept, watch="true", **query) as pieces, aclosing(lines(pieces)) as events:
            async for line in events:
                event = orjson.loads(line)
                if event["type"] == "ERROR":
                    raise StatusError.from_status(event["object"])
                yield event["type"], event["object"]

    async def until(self, target: Target, holds: Callable[[Object | None], bool]) -> None:
        """Shows each state of an object to `holds`, and None while it does not exist, until the result is true."""
        by_name = f"metadata.name={target.name}"
        while True:
            listed = await self.read(target.collection, fieldSelector=by_name)
            if holds(next(iter(listed.get("items") or ()), None)):
                return
            since = listed["metadata"]["resourceVersion"]
            async with aclosing(self.watch(target.collection, fieldSelector=by_name, resourceVersion=since)) as events:
                async for change, obj in events:
                    if holds(None if change == "DELETED" else obj):
                        return
            await self.clock.sleep(1)

    async def kinds(self, *, fresh: bool = False) -> list[Resource]:
        context = self.call.context
        if fresh or "kinds" not in context.cache:
            context.cache["kinds"] = (await discover(context.client)).resources
        kinds: list[Resource] = context.cache["kinds"]
        return kinds

    async def kind(self, word: str, error: type[Error] = Error) -> Resource:
        if found := named(word, await self.kinds()) or named(word, await self.kinds(fresh=True)):
            return found
        known = (name for each in await self.kinds() for name in (each.plural, each.kind.lower(), *each.short_names))
        if hint := suggest(self.call.context, word, known):
            self.hints.append(hint)
        raise error(f"the server doesn't have a resource type {quoted(word.partition('.')[0])}")

    async def kind_of(self, obj: Object) -> Resource | None:
        for fresh in (False, True):
            for each in await self.kinds(fresh=fresh):
                if obj["kind"] in (each.kind, each.kind.lower()) and each.api_version == obj["apiVersion"]:
                    return each
        return None

    def reject_with(self, what: str, *flags: str) -> None:
        for flag in flags:
            if flag in self.flags:
                raise Error(Message(t"--{flag} with {what} is not available here"))


def _with_query(path: str, query: dict[str, Any]) -> str:
    given = urlencode({name: value for name, value in query.items() if value != ""})
    return f"{path}?{given}" if given else path
