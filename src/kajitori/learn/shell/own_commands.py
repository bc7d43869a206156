"""`kajitori why`, `kajitori history` and `kajitori logs` in the terminal."""

import json
from collections.abc import Sequence
from dataclasses import replace

from kajitori.api.errors import StatusError
from kajitori.api.kinds.journal import ACTOR_TYPES
from kajitori.api.manifests import objects_in
from kajitori.api.meta import Object
from kajitori.api.yaml_documents import YamlError
from kajitori.history import text as history_text
from kajitori.history.arguments import kinds_and_name, moment, parse_time
from kajitori.history.kept_logs import LogQuery, since_options
from kajitori.history.objects import Selection, object_history, recent_changes
from kajitori.history.pod_logs import read_merged_log
from kajitori.history.reading import NoJournal
from kajitori.kit.translations import Message
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.components import require_apiserver, run_component, run_status
from kajitori.learn.shell.flags import Flags, spellings
from kajitori.learn.shell.suggestions import suggest
from kajitori.learn.shell.utilities import options
from kajitori.why.explanation import BadArguments, WhyError
from kajitori.why.questions import Question, respond
from kajitori.why.view import View

_SHARED = "n,namespace= A,all-namespaces o,output= h,help"
_FLAGS = {
    "why": f"f,filename= to= protocol= as= exit-code no-exec {_SHARED}",
    "history": f"since= until= actor= limit# status content {_SHARED}",
    "logs": "since= tail# c,container= n,namespace= h,help",
}
_OF_PLAYGROUND = {"component": run_component, "status": run_status}
_USAGE = Message("""Usage:
  kajitori why [KIND/NAME | URL | can-i VERB RESOURCE]   Find the root cause of what is broken, and a fix
  kajitori history [KIND/NAME | KINDS...]                Show who changed objects, and when
  kajitori logs KIND/NAME                                Print the logs of a pod or a workload, also of deleted pods
  kajitori status                                        List the components (playground only)
  kajitori component stop|start COMPONENT [NODE]         Stop or start one (playground only)
  kajitori kubectl ...                                   The same as kubectl
""")


async def run(call: Call) -> int:
    name, *arguments = call.arguments or ["--help"]
    usage = call.context.translate(_USAGE)
    if name == "kubectl":
        return await call.context.programs[name].run(replace(call, arguments=arguments))
    if name in ("help", "-h", "--help"):
        call.out(usage)
        return 0
    if name in _OF_PLAYGROUND and call.context.containers:
        return await _OF_PLAYGROUND[name](call, arguments)
    if name not in _FLAGS:
        problem = call.context.translate(Message(t"the command `kajitori {name}` is not available here"))
        if not call.context.containers:
            problem += call.context.translate(Message(": run other commands in a shell on the cluster's machine"))
        raise Failure(f"Error: {problem}\n{suggest(call.context, name, _FLAGS) or usage}", 2)
    flags = options(f"kajitori {name}", _FLAGS[name], arguments)
    if flags.is_on("help"):
        call.out(
            usage
            + call.context.translate(Message(t"\nFlags of {name}:\n"))
            + "".join(f"  {each}\n" for each in spellings(_FLAGS[name]))
        )
        return 0
    await require_apiserver(call)
    try:
        if name == "logs":
            return await _print_logs(call, flags)
        _choose(flags, "output", ("text", "json"))
        text, document, code = await (_why if name == "why" else _history)(call, flags)
    except BadArguments as error:
        raise Failure("Error: " + str(error), 2) from None
    except (WhyError, StatusError, NoJournal) as error:
        raise Failure("Error: " + str(error)) from None
    call.out((json.dumps(document, indent=2, default=str) if flags.text("output") == "json" else text) + "\n")
    return code


def _choose(flags: Flags, name: str, values: Sequence[str]) -> None:
    if flags.text(name, values[0]) not in values:
        raise BadArguments(f"--{name} must be one of {', '.join(values)}")


async def _why(call: Call, flags: Flags) -> tuple[str, Object, int]:
    context = call.context
    question = Question(
        words=flags.words,
        has_files="filename" in flags,
        to=flags.text("to"),
        protocol=flags.text("protocol").upper(),
        user=flags.text("as"),
        namespace=flags.text("namespace"),
        all_namespaces=flags.is_on("all-namespaces"),
    )
    if question.protocol not in ("", "TCP", "UDP", "SCTP"):
        raise BadArguments("--protocol must be one of TCP, UDP, SCTP")
    if question.user and not question.request:
        raise BadArguments(context.translate(Message("--as without can-i is not available here")))
    view = View(context.client, context.clock)
    response = await respond(question, view, context.namespace, await _objects(call, flags))
    fail_on = response.default_level(flags.is_on("exit-code"))
    return response.text(context.language), response.document(), response.exit_code(fail_on)


async def _objects(call: Call, flags: Flags) -> list[Object]:
    found: list[Object] = []
    for name in flags.every("filename"):
        try:
            found += objects_in(await call.read(name) + "\n")  # with a newline, it cannot be taken for a path
        except FileNotFoundError:
            raise BadArguments(Message(t"the file {name} does not exist")) from None
        except (ValueError, YamlError) as error:
            raise Failure(f"Error: {name}: {error}") from None
    for obj in found:
        if (own := obj["metadata"].get("namespace")) and own != flags.text("namespace", own):
            raise Failure(
                Message(t"Error: {obj['kind']} {obj['metadata']['name']} is in the namespace {own}: leave out -n")
            )
    return found


async def _print_logs(call: Call, flags: Flags) -> int:
    try:
        kinds, name = kinds_and_name(flags.words)
    except ValueError as error:
        raise BadArguments(error) from None
    if not name:
        raise BadArguments(
            Message(
                "give a pod or a workload as KIND/NAME; the logs of components need a shell on the cluster's machine"
            )
        )
    since_s = parse_time(flags.text("since"))
    if "since" in flags and since_s is None:
        raise BadArguments(Message("--since must be a duration such as 10m, or a time such as 2026-01-31T12:00:00Z"))
    if (tail := flags.number("tail", 0)) < 0:
        raise BadArguments(Message("--tail must be 0 or more"))
    query = LogQuery(
        namespace=flags.text("namespace") or call.context.namespace,
        container=flags.text("container"),
        since=since_options(since_s),
        tail_lines=tail if "tail" in flags else None,
    )
    try:
        log = await read_merged_log(call.context.client, kinds[0], name, query)
    except LookupError as error:
        raise Failure("Error: " + str(error)) from None
    call.out("".join(f"{line}\n" for line in log.lines))
    for note in log.notes:
        call.err("Warning: " + note + "\n")
    return int(log.has_failed_reads)


async def _history(call: Call, flags: Flags) -> tuple[str, Object, int]:
    client, everywhere = call.context.client, flags.is_on("all-namespaces")
    _choose(flags, "actor", ACTOR_TYPES)
    try:
        kinds, name = kinds_and_name(flags.words)
        (first, since_s), (last, until_s) = (moment(f"--{each}", flags.text(each)) for each in ("since", "until"))
    except ValueError as error:
        raise BadArguments(error) from None
    if everywhere and (name or "namespace" in flags):
        raise BadArguments(Message("-A cannot be combined with -n or KIND/NAME"))
    if not 1 <= (limit := flags.number("limit", 50)) <= 10_000:
        raise BadArguments(Message("--limit must be from 1 to 10000"))
    if not name and flags.given.keys() <= {"output", "since", "until"} and (since_s, until_s) == (None, None):
        if kinds or flags.given.keys() - {"output"}:
            raise BadArguments(
                call.context.translate(
                    Message(
                        "a comparison of revisions is not available here; to list changes, give -n, -A or KIND/NAME"
                    )
                )
            )
        revision = json.loads((await client.raw("GET", "/api/v1/namespaces?limit=1"))[2])
        if "resourceVersion" not in revision["metadata"]:
            raise StatusError.from_status(revision)
        return revision["metadata"]["resourceVersion"], {"revision": revision["metadata"]["resourceVersion"]}, 0
    chosen = Selection(
        first, last + 1 if last else 0, since_s, until_s, flags.text("actor"), limit, flags.is_on("status")
    )
    namespace = "" if everywhere else flags.text("namespace") or call.context.namespace
    try:
        found = await (
            object_history(client, kinds[0], name, namespace, chosen)
            if name
            else recent_changes(client, kinds, namespace, chosen)
        )
    except LookupError as error:
        raise Failure("Error: " + str(error)) from None
    return history_text.render(found, with_status=flags.is_on("status"), with_content=flags.is_on("content")), found, 0
