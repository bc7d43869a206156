"""`stern`, which follows the logs of all matching pods, including later ones."""

import asyncio
from contextlib import aclosing

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object, name_of
from kajitori.api.values.regexes import BadPattern, compiled, matches
from kajitori.kit.translations import Message
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.kubectl.auth import log_in
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.kubeconfig import note_other_kubeconfig
from kajitori.learn.shell.kubectl.logs import print_log, selector_of
from kajitori.learn.shell.kubectl.targets import listed, select
from kajitori.learn.shell.utilities import options

STREAMS_MAX = 50
"""The default of the real one, which also fails beyond it."""
_OPTIONS = "n,namespace= A,all-namespaces context= l,selector= c,container= s,since= tail# no-follow"


class _Tailer:
    def __init__(self, k: Kubectl, pattern: str) -> None:
        self._k, self._pattern = k, pattern
        self._runs: dict[tuple[str, str, str], str] = {}
        """The ID of the last run that was read, by namespace, pod and container."""
        self.readers: set[asyncio.Task[None]] = set()

    async def observe(self, obj: Object) -> None:
        """Reads each run of a container once."""
        k, status = self._k, obj["status"]
        [pod] = listed(await k.kind("pods"), [obj])
        for each in (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())):
            key, run = (pod.namespace, pod.name, each["name"]), each.get("containerID", "")
            is_wanted = matches(pod.name, self._pattern) and matches(each["name"], k.flags.text("container"))
            if is_wanted and run and self._runs.get(key) != run:
                self._runs[key] = run
                await self._start(pod, each["name"])

    def forget(self, obj: Object) -> None:
        pod = obj["metadata"]["namespace"], name_of(obj)
        self._runs = {key: run for key, run in self._runs.items() if key[:2] != pod}

    async def _start(self, pod: Target, container: str) -> None:
        if not self._k.flags.is_on("follow"):
            return await self._read(pod, container)
        for reader in [each for each in self.readers if each.done()]:
            self.readers.remove(reader)
            reader.result()  # raises if the output is closed
        if len(self.readers) >= STREAMS_MAX:
            raise Error(f"stern reached the maximum number of log requests ({STREAMS_MAX}): narrow the query")
        self.readers.add(asyncio.create_task(self._read(pod, container)))

    async def _read(self, pod: Target, container: str) -> None:
        k = self._k
        name = f"{pod.namespace} " * k.all_namespaces + pod.name
        k.note(f"+ {name} \u203a {container}")
        try:
            await print_log(k, pod, container, f"{name} {container} ")
        except StatusError as error:
            k.note(f"failed to tail: {error}")
        k.note(f"- {name} \u203a {container}")


async def _parse_query(k: Kubectl) -> tuple[str, str]:
    """A pattern for the pods' names, and a label selector."""
    query, selector = "".join(k.flags.words), k.flags.text("selector")
    if not (query or selector):
        raise Error("give a pattern for the names of pods, TYPE/NAME or --selector")
    if "/" not in query:
        return query, selector
    if selector:
        raise Error("--selector and TYPE/NAME cannot be given together")
    if not (found := await select(k, [query])):
        raise k.errors[0]
    return (f"^{found[0].name}$", "") if found[0].kind.kind == "Pod" else ("", selector_of(found[0]))


async def _tail(k: Kubectl) -> None:
    if len(k.flags.every("namespace")) > 1:
        raise Error(Message("several namespaces are not available here: give one, or -A"))
    note_other_kubeconfig(k.call)
    await log_in(k)
    pattern, selector = await _parse_query(k)
    for each in (pattern, k.flags.text("container")):
        compiled(each)
    k.duration_s("since")
    path, tailer = (await k.kind("pods")).path("" if k.all_namespaces else k.namespace), _Tailer(k, pattern)
    try:
        while True:
            pods = await k.read(path, labelSelector=selector)
            for pod in pods.get("items") or ():
                await tailer.observe(pod)
            if not k.flags.is_on("follow"):
                return
            since = pods["metadata"]["resourceVersion"]
            async with aclosing(k.watch(path, labelSelector=selector, resourceVersion=since)) as events:
                async for change, pod in events:
                    if change == "DELETED":
                        tailer.forget(pod)
                    else:
                        await tailer.observe(pod)
            await k.clock.sleep(1)
    finally:
        for reader in tailer.readers:
            reader.cancel()
        await asyncio.gather(*tailer.readers, return_exceptions=True)


async def run(call: Call) -> int:
    flags = options("stern", _OPTIONS, call.arguments, 1)
    flags.given = {"follow": [str(not flags.is_on("no-follow"))], "tail": ["-1"]} | flags.given
    try:
        await _tail(Kubectl(call, "logs", flags))
    except (Error, BadPattern) as error:
        raise Failure("stern: " + str(error)) from None
    return 0
