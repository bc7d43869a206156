"""Creates the pods of cases on one node, disturbs each of them once, and describes the outcome.

    Running > Failed Initialized; a exit=0 restarts=0 [start term]

An outcome has the phase before the disturbance, and then the phase, reason and true conditions after it. Each container
has its state, and in brackets what it experienced. No timer decides anything: a pod is disturbed and read only when the
whole node is at rest.
"""

import os
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractAsyncContextManager, suppress
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Protocol

from kajitori.api.errors import Invalid
from kajitori.api.kinds.core import CONFIG_MAP, POD
from kajitori.api.meta import Object, condition_is, name_of, uid_of
from kajitori.client.interface import Client, PatchType
from tools.compare.node.cases import OUTAGES, Case
from tools.compare.node.manifests import JOURNAL, config_map_of, pod_of
from tools.harness.kubelets import NEW_IMAGE

AT_REST_S = 15
"""Longer than the 10 s after which upstream's kubelet repeats a failed step."""
REST_LIMIT_S = 900
API_IS_BACK = "|"
"""In a journal: the events before it happened while the API server was silent."""


@dataclass(slots=True)
class Subject:
    """The pod of one case during a trial."""

    case: Case
    name: str
    folder: Path
    uid: str = ""
    hangs_in_run: int | None = None
    """The number of the run in which the target's probe fails, from 1."""

    def journal(self) -> list[list[str]]:
        """The name of a container and an event, in the order in which they happened."""
        return [line.split() for line in (self.folder / JOURNAL).read_text().splitlines()]

    def events(self, container: str) -> list[str]:
        return [event for name, event in self.journal() if name == container]

    def runs(self, container: str) -> int:
        return sum(event.startswith("start") for event in self.events(container))

    def note(self, container: str, event: str) -> None:
        with (self.folder / JOURNAL).open("a") as file:
            file.write(f"{container} {event}\n")

    def passes_probe(self, container: str) -> bool:
        probe, run = self.case.container(container).probe, self.runs(container)
        if probe == "startup-fails":
            return run > 1
        hangs = container == self.case.target and run == self.hangs_in_run
        return probe != "startup-waits" and not hangs


class Node(Protocol):
    """A kubelet with its runtime and API server."""

    client: Client
    name: str
    folder: Path
    subjects: dict[str, Subject]
    """The pods of the present trial, by name."""

    async def sleep(self, seconds: float) -> None: ...

    def probe_handler(self, pod: str, container: str) -> Object: ...

    def exit(self, subject: Subject, container: str, code: str) -> None:
        """Make the container exit, if it runs."""

    async def kill_sandbox(self, subject: Subject) -> None: ...

    def outage(self, kind: str) -> AbstractAsyncContextManager[None]:
        """Takes a component away for the time of the context. `kind` is one of OUTAGES."""


async def run_trial(node: Node, cases: Sequence[Case], prefix: str = "case") -> list[str]:
    """The outcome of each case. Either all cases have the same outage, or none has one."""
    subjects = [await _create(node, case, f"{prefix}-{number}") for number, case in enumerate(cases)]
    before = await _pods_at_rest(node)
    if (outage := cases[0].disturbance) in OUTAGES:
        await _disturb_node(node, subjects, outage)
    else:
        for subject in subjects:
            await _disturb(node, subject)
    after = await _pods_at_rest(node)
    return [f"{before[each.name]['status']['phase']} > {_describe(each, after[each.name])}" for each in subjects]


async def _create(node: Node, case: Case, name: str) -> Subject:
    subject = node.subjects[name] = Subject(case, name, node.folder / name)
    subject.folder.mkdir(parents=True)
    (subject.folder / JOURNAL).touch()
    for container in case.containers:
        os.mkfifo(subject.folder / f"{container.name}.pipe")
    if case.volume == "configMap":
        await node.client.create(CONFIG_MAP, config_map_of(case, name))
    pod = pod_of(case, name, node.name, subject.folder, lambda container: node.probe_handler(name, container))
    subject.uid = uid_of(await node.client.create(POD, pod))
    return subject


async def _disturb_node(node: Node, subjects: Sequence[Subject], outage: str) -> None:
    async with node.outage(outage):
        for subject in subjects:
            node.exit(subject, subject.case.target, subject.case.code)
        if outage == "api-silent":
            await _wait_for_rest(node, _no_pods)
            for subject in subjects:
                subject.note(subject.case.target, API_IS_BACK)


async def _disturb(node: Node, subject: Subject) -> None:
    case, client, name = subject.case, node.client, subject.name

    async def patch_target(change: Object, subresource: str | None = None) -> None:
        field = "containers" if case.container(case.target).kind == "main" else "initContainers"
        patch = {"spec": {field: [{"name": case.target, **change}]}}
        await client.patch(POD, name, patch, "default", patch_type=PatchType.STRATEGIC, subresource=subresource)

    match case.disturbance:
        case "exit":
            node.exit(subject, case.target, case.code)
        case "hang":
            subject.hangs_in_run = subject.runs(case.target) or None
        case "image":
            await patch_target({"image": NEW_IMAGE})
        case "resize":
            with suppress(Invalid):
                await patch_target({"resources": {"requests": {"cpu": "20m"}}}, "resize")
        case "delete":
            await client.delete(POD, name, "default")
        case "deadline":
            await client.patch(POD, name, {"spec": {"activeDeadlineSeconds": 1}}, "default")
        case "lose-sandbox":
            await node.kill_sandbox(subject)
        case "drop-config":
            await client.delete(CONFIG_MAP, name, "default")
            node.exit(subject, case.target, case.code)
        case _:
            raise ValueError(f"unknown disturbance: {case}")


async def _no_pods() -> dict[str, Object]:
    return {}


async def _pods_at_rest(node: Node) -> dict[str, Object]:
    async def read_pods() -> dict[str, Object]:
        return {name_of(pod): pod for pod in (await node.client.list(POD, "default")).items}

    return await _wait_for_rest(node, read_pods)


async def _wait_for_rest(node: Node, read_pods: Callable[[], Awaitable[dict[str, Object]]]) -> dict[str, Object]:
    """Return the pods when neither they nor their journals have changed for a while."""
    last: object = None
    quiet_s, step_s = 0, 3
    for _ in range(REST_LIMIT_S // step_s):
        await node.sleep(step_s)
        pods = await read_pods()
        journals = [subject.journal() for subject in node.subjects.values()]
        seen = journals, [_describe(each, pods[name]) for name, each in node.subjects.items() if name in pods]
        quiet_s = quiet_s + step_s if seen == last else 0
        if quiet_s >= AT_REST_S:
            return pods
        last = seen
    raise TimeoutError(f"the pods still change after {REST_LIMIT_S} s: {last}")


def _describe(subject: Subject, pod: Object) -> str:
    status = pod["status"]
    conditions = [kind for kind in ("Initialized", "Ready") if condition_is(pod, kind)]
    parts = [" ".join(word for word in (status["phase"], status.get("reason"), *conditions) if word)]
    # Upstream removes the earlier runs of init containers at some time, and their `lastState` with them.
    inits = [each | {"lastState": {}} for each in status.get("initContainerStatuses") or ()]
    shown = [*inits, *(status.get("containerStatuses") or ())]
    parts += [f"{_describe_container(each)} [{' '.join(_experience(subject, each['name']))}]" for each in shown]
    return "; ".join(parts)


def _describe_container(status: Object) -> str:
    words = [status["name"]]
    if ended := status["state"].get("terminated"):
        words.append(f"exit={ended['exitCode']}")
        if ended.get("reason") not in ("Completed", "Error"):
            words.append(ended.get("reason", ""))
    else:
        words.append("running" if "running" in status["state"] else "waiting")
    if status["restartCount"]:
        words.append(f"restarts={status['restartCount']}")
    if last := (status.get("lastState") or {}).get("terminated"):
        words.append(f"last={last['exitCode']}")
    cpu = ((status.get("resources") or {}).get("requests") or {}).get("cpu")
    if cpu == "20m" and "running" in status["state"]:
        words.append("resized")
    return " ".join(words)


def _experience(subject: Subject, container: str) -> list[str]:
    """The container's events. They end with `too-early` for a sidecar that got SIGTERM before a main container."""
    kinds = {each.name: each.kind for each in subject.case.containers}
    journal = [(name, event) for name, event in subject.journal() if event not in ("preStop", "postStart")]
    events = subject.events(container)
    if kinds[container] != "sidecar":
        return events
    for (name, event), (next_name, next_event) in pairwise(journal):
        if (name, event, kinds[next_name], next_event) == (container, "term", "main", "term"):
            return [*events, "too-early"]
    return events
