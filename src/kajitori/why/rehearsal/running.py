"""Runs manifests in the simulated cluster, and applies the checks to their objects."""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from kajitori.api.errors import StatusError
from kajitori.api.kinds import apiextensions, core
from kajitori.api.meta import name_of, namespace_of
from kajitori.client.interface import Client
from kajitori.kit.clock import Clock
from kajitori.kit.translations import Message
from kajitori.why.check import checks_for
from kajitori.why.examination import examine
from kajitori.why.explanation import WhyError
from kajitori.why.facts.names import listed
from kajitori.why.facts.scheduling import is_unscheduled
from kajitori.why.filters import Criteria, Matcher
from kajitori.why.kinds import has_pod_spec, is_a
from kajitori.why.rehearsal.applying import Applier
from kajitori.why.rehearsal.judging import StageView, describe_warnings, explain_rejection
from kajitori.why.rehearsal.sources import Manifest
from kajitori.why.rehearsal.stand_ins import WasRead, add_stand_ins
from kajitori.why.scan import Scan, group_findings
from kajitori.why.selection import declared_objects

OBJECTS_MAX, _PODS_MAX, _REPLICAS_MAX = 2000, 1000, 50
_SETTLING_S = 120

_RUNNING = Message("not checked: what only a running container shows, such as its image, command, probes and log")


@dataclass(frozen=True, slots=True)
class Stage:
    """A simulated cluster that may be changed. `was_read` is None unless it is a copy."""

    client: Client
    clock: Clock
    advance: Callable[[float], Awaitable[None]]
    was_read: WasRead | None


async def rehearse(
    manifests: Sequence[Manifest], namespace: str, stage: Stage, select: Criteria, ignore: Criteria
) -> Scan:
    """`namespace` is for objects without one. Raises WhyError and BadArguments."""
    if not 0 < len(manifests) <= OBJECTS_MAX:
        raise WhyError(f"the manifests have {len(manifests)} objects: give 1 to {OBJECTS_MAX}")
    applier = await _run(manifests, namespace, stage)
    view = StageView([each.obj for each in manifests], applier, stage.was_read, stage.clock)
    objects = []
    for ref in applier.applied:
        resource = await view.kind(ref.group, ref.kind)
        if resource and (obj := await view.get(resource, ref.name, ref.namespace)):
            objects.append(obj)
    for ref, manifest in applier.without_crd.items():
        if any(each.kinds for each in checks_for(ref.group, ref.kind)):  # a check that knows the kind needs no CRD
            objects.append(
                {**manifest.obj, "metadata": {"name": ref.name, "namespace": ref.namespace, "uid": str(ref)}}
            )

    rejections = [await explain_rejection(each, view) for each in applier.rejected]
    found = [*rejections, *map(view.locate, await examine(declared_objects(objects), view, simulation=view))]
    view.notes = [*describe_warnings(applier), _RUNNING]
    view.notes += [Message(t"not checked, because {why}: {listed(refs)}") for why, refs in applier.left_out.items()]
    selecting, ignoring = Matcher(select, await view.kinds()), Matcher(ignore, await view.kinds())
    scan = group_findings(found, view, "", selecting, ignoring)
    reported = {each.cause.root for each in scan.findings if any(each.cause in one.causes for one in rejections)}
    invalid = [each.ref for each in applier.rejected if each.is_invalid and each.ref in reported]
    return replace(scan, subject=Message("the manifests"), invalid=invalid)


async def _run(manifests: Sequence[Manifest], namespace: str, stage: Stage) -> Applier:
    first = [each for each in manifests if is_a(each.obj, core.NAMESPACE, apiextensions.CUSTOM_RESOURCE_DEFINITION)]
    workloads = [each for each in manifests if has_pod_spec(each.obj)]
    applier = Applier(stage.client, namespace, max(1, min(_REPLICAS_MAX, _PODS_MAX // (len(workloads) + 1))))
    await applier.apply(first)
    for name in sorted({namespace_of(each.obj) or namespace for each in manifests}):
        with suppress(StatusError):  # it exists, or its objects are rejected
            await stage.client.create(core.NAMESPACE, {"metadata": {"name": name}})
    await stage.advance(1)
    await applier.apply([each for each in manifests if each not in first and not has_pod_spec(each.obj)])
    for ref in await add_stand_ins([each.obj for each in manifests], applier, stage.was_read):
        applier.leave_out(Message("a controller or the real cluster may provide them"), ref)
    await stage.advance(1)
    await applier.apply(workloads)
    await stage.advance(5)
    if stage.was_read is None:
        await _bind_pods(stage.client)
    await stage.advance(_SETTLING_S)
    return applier


async def _bind_pods(client: Client) -> None:
    """The real nodes are unknown, so a pod that fits none of the simulated ones runs all the same."""
    node = (await client.list(core.NODE)).items[0]
    for pod in filter(is_unscheduled, (await client.list(core.POD)).items):
        binding = {"metadata": {"name": name_of(pod)}, "target": {"name": name_of(node)}}
        with suppress(StatusError):
            await client.create(core.POD, binding, namespace_of(pod), name=name_of(pod), subresource="binding")
