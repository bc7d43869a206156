"""`kubectl taint`, `cordon`, `uncordon` and `drain`."""

import asyncio

from kajitori.api.columns.cells import at
from kajitori.api.errors import NotFound, StatusError, TooManyRequests
from kajitori.api.meta import Object, annotations_of, controller_of
from kajitori.api.objects.pods import is_terminal
from kajitori.api.selectors.label_syntax import label_key_errors, label_value_errors
from kajitori.api.values.go_durations import go_duration
from kajitori.api.well_known import ANNOTATION_MIRROR_POD
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.delete import until_gone
from kajitori.learn.shell.kubectl.edits import edit, resources_and_pairs
from kajitori.learn.shell.kubectl.errors import BareError, Error, joined
from kajitori.learn.shell.kubectl.targets import listed, select

RETRY_INTERVAL_S = 5
_OBSTACLES = {
    "ignore-daemonsets": ("ignoring", "DaemonSet-managed Pods", "ignore"),
    "delete-emptydir-data": ("deleting", "Pods with local storage", "override"),
    "force": ("deleting", "Pods that declare no controller", "override"),
}
"""The pods that stop a drain, by the flag that permits it."""


def taint_text(taint: Object) -> str:
    value, effect = taint.get("value"), taint.get("effect")
    return str(taint["key"] + (f"={value}" if value else "") + (f":{effect}" if effect else ""))


async def taint(k: Kubectl) -> None:
    words, texts = resources_and_pairs(k.flags.words, "taint", "=:")
    if not words:
        raise Error("one or more resources must be specified as <resource> <name>")
    if not texts:
        raise Error("at least one taint update is required")
    added = [_taint(k, each, needs_effect=True) for each in texts if not each.endswith("-")]
    removed = [_taint(k, each[:-1], needs_effect=False) for each in texts if each.endswith("-")]
    if (await k.kind(words[0].partition("/")[0], BareError)).kind != "Node":
        raise Error(f"invalid resource type {words[0]}, only node types are supported")
    if both := [f"{each['key']}={each['effect']}" for each in removed if any(_covers(each, new) for new in added)]:
        raise Error(f"can not both modify and remove the following taint(s) in the same command: {', '.join(both)}")
    if len(words) < 2 and not (k.flags.is_on("all") or "selector" in k.flags):
        raise Error("at least one resource name must be specified since 'all' parameter is not set")
    for node in await select(k, words):
        with k.continuing():
            old = node.obj["spec"].get("taints") or []
            taken = [new["key"] for new in added if any(_covers(new, each) for each in old)]
            if taken and not k.flags.is_on("overwrite"):
                found = f"already has {','.join(taken)} taint(s) with same effect(s)"
                raise Error(f"node {node.name} {found} and --overwrite is false")
            if absent := [each for each in removed if not any(_covers(each, one) for one in old)]:
                raise Error(joined([f'taint "{taint_text(each | {"value": ""})}" not found' for each in absent]))
            taints = added + [each for each in old if not any(_covers(given, each) for given in added + removed)]
            await edit(k, node, lambda obj, taints=taints: obj["spec"].update(taints=taints))  # type: ignore[misc]
            is_modified = k.flags.is_on("overwrite") or (added and removed)
            k.report(node, "modified" if is_modified else "tainted" if added else "untainted")


def _covers(given: Object, taint: Object) -> bool:
    return bool(given["key"] == taint["key"] and given["effect"] in ("", taint["effect"]))


def _taint(k: Kubectl, text: str, *, needs_effect: bool) -> Object:
    pair, colon, effect = text.partition(":")
    key, _, value = pair.partition("=") if colon else (pair, "", "")
    if colon and ":" not in effect and effect not in ("NoSchedule", "PreferNoSchedule", "NoExecute"):
        raise k.usage(f"invalid taint effect: {effect}, unsupported taint effect")
    if errors := label_value_errors(value) or label_key_errors(key):
        raise k.usage(f"invalid taint spec: {text}, {'; '.join(errors)}")
    if ":" in effect or (needs_effect and not effect):
        raise k.usage(f"invalid taint spec: {text}")
    return {"key": key, "effect": effect} | ({"value": value} if value else {})


async def cordon(k: Kubectl) -> list[Target]:
    """Also `uncordon`, and the first step of `drain`."""
    words, wanted = k.flags.words, k.name != "uncordon"
    if not words and "selector" not in k.flags:
        raise k.usage(f"USAGE: {k.name} NODE [flags]")
    if words and "selector" in k.flags:
        raise k.usage("cannot specify both a node name and a --selector option")
    nodes, k.manager = (
        await select(k, [each if "/" in each else f"nodes/{each}" for each in words] or ["nodes"]),
        "kubectl",
    )
    for node in nodes:
        if node.kind.kind != "Node":
            raise Error(f'expected resource of type node, got "{node.kind.group}/v1, Resource={node.kind.plural}"')

    def change(obj: Object) -> None:
        obj["spec"].pop("unschedulable", None)
        obj["spec"] |= {"unschedulable": True} if wanted else {}

    for node in [] if k.errors else nodes:
        k.report(node, "already " * (not await edit(k, node, change)) + ("cordoned" if wanted else "uncordoned"))
    return [] if k.errors else nodes


async def drain(k: Kubectl) -> None:
    pending = []
    for node in await cordon(k):
        if errors := await _drain(k, node):
            k.note(f'error: unable to drain node "{node.name}" due to error: {joined(errors)}, continuing command...')
            k.errors += errors
            pending.append(f"\n {node.name}")
        else:
            k.report(node, "drained")
    if pending:
        k.note("There are pending nodes to be drained:" + "".join(pending))


async def _drain(k: Kubectl, node: Target) -> list[Error]:
    query = {"fieldSelector": f"spec.nodeName={node.name}", "labelSelector": k.flags.text("pod-selector")}
    found: dict[str, list[str]] = {}
    pods = []
    for pod in listed(await k.kind("pods"), await k.items("/api/v1/pods", **query)):
        obstacles = _obstacles(pod.obj)
        for flag in [each for each in obstacles if not k.flags.is_on(each)][:1] or obstacles[-1:]:
            found.setdefault(flag, []).append(f"{pod.namespace}/{pod.name}")
        if "ignore-daemonsets" not in obstacles and ANNOTATION_MIRROR_POD not in annotations_of(pod.obj):
            pods.append(pod)
    named = [(flag, *words, ", ".join(found[flag])) for flag, words in _OBSTACLES.items() if flag in found]
    fatal: list[Error] = [
        BareError(f"cannot delete {what} (use --{flag} to {verb}): {names}")
        for flag, _, what, verb, names in named
        if not k.flags.is_on(flag)
    ]
    if fatal:
        return fatal
    if named:
        k.warn("; ".join(f"{doing} {what}: {names}" for _, doing, what, _, names in named))
    failures = await asyncio.gather(*(_evict(k, pod) for pod in pods), return_exceptions=True)
    for failure in failures:
        if failure is not None and not isinstance(failure, Error):
            raise failure
    if errors := [each for each in failures if isinstance(each, Error)]:
        k.note(f'There are pending pods in node "{node.name}" when an error occurred: {joined(errors)}')
        k.note("\n".join(str(pod) for pod, failure in zip(pods, failures, strict=True) if failure))
    return errors


def _obstacles(pod: Object) -> list[str]:
    owner = controller_of(pod)
    if is_terminal(pod) or ANNOTATION_MIRROR_POD in annotations_of(pod):
        return []
    if owner and owner["kind"] == "DaemonSet":
        return ["ignore-daemonsets"]
    has_storage = any("emptyDir" in each for each in at(pod, "spec.volumes", ()))
    return ["delete-emptydir-data"] * has_storage + ["force"] * (owner is None)


async def _evict(k: Kubectl, pod: Target) -> None:
    grace_s, subject = k.flags.number("grace-period", -1), f'error when evicting pods/"{pod.name}" -n "{pod.namespace}"'
    options = ({"gracePeriodSeconds": grace_s} if grace_s >= 0 else {}) | ({"dryRun": ["All"]} if k.dry_run else {})
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod.name}, "deleteOptions": options}

    async def evict() -> None:
        while True:
            k.say(f"evicting pod {pod.namespace}/{pod.name}{k.suffix}")
            try:
                if k.dry_run != "client":
                    await k.write("POST", pod.path("eviction"), eviction)
                break
            except TooManyRequests as error:
                k.note(f"{subject} (will retry after {RETRY_INTERVAL_S}s): {error}")
                await k.clock.sleep(RETRY_INTERVAL_S)
        if not k.dry_run:
            await until_gone(k, pod)
            k.report(pod, "evicted")

    try:
        await k.in_time(evict())
    except TimeoutError:
        raise Error(f"{subject}: global timeout reached: {go_duration(k.timeout_s)}") from None
    except StatusError as error:
        if not isinstance(error, NotFound):
            raise Error(f"{subject}: {error}") from None
