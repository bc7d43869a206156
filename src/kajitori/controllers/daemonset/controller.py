"""Carries out a DaemonSet's plan."""

from collections.abc import Iterable
from dataclasses import dataclass

from kajitori.api.kinds.apps import CONTROLLER_REVISION, DAEMON_SET
from kajitori.api.kinds.core import NODE, POD
from kajitori.api.meta import Object, ObjectKey, annotations_of, is_deleting, key_of, labels_of, name_of
from kajitori.api.objects.node_fit import taints_of
from kajitori.api.objects.pods import phase
from kajitori.api.well_known import LABEL_CONTROLLER_REVISION_HASH
from kajitori.controllers.batches import all_at_once, in_growing_batches
from kajitori.controllers.context import Context
from kajitori.controllers.controller import ORPHANS, Controller, Source, is_namespace_terminating, mapped, own, owned
from kajitori.controllers.daemonset.placement import make_pod
from kajitori.controllers.daemonset.plan import plan, status_of
from kajitori.controllers.history import History, pod_hash
from kajitori.controllers.label_matches import Selectors, selector_of
from kajitori.controllers.ownership import adopters, claim
from kajitori.controllers.pods import next_available_s
from kajitori.kit.backoff import Backoff

GENERATION_ANNOTATION = "deprecated.daemonset.template.generation"
GENERATION_LABEL = "pod-template-generation"
# The back-off for a pod that fails as soon as it starts, which would otherwise be replaced in an endless loop.
FAILURE_BACKOFF = Backoff(initial_s=1.0, max_s=900.0)
CALM_AFTER_S = 1800.0
"""After this time without a failure on a node its back-off starts again, as upstream's does."""


@dataclass(frozen=True, slots=True)
class Failures:
    """The number of failures on a node, the time until which the last failed pod stays, and its set's generation."""

    count: int
    until_s: float
    generation: int


class DaemonSetController(Controller):
    name = "daemonset-controller"

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.sets = context.informer(DAEMON_SET)
        self.pods = context.index_by_controller(POD)
        self.nodes = context.informer(NODE)
        self.history = History(context, DAEMON_SET, LABEL_CONTROLLER_REVISION_HASH)
        self.events = context.recorder(self.name)
        self._selectors = Selectors(self.sets, selector_of)
        self._failures: dict[ObjectKey, dict[str, Failures]] = {}
        """Failures by DaemonSet and node."""

    def sources(self) -> Iterable[Source]:
        return (
            own(DAEMON_SET),
            owned(POD, "DaemonSet"),
            owned(CONTROLLER_REVISION, "DaemonSet"),
            mapped(POD, lambda pod: adopters(self._selectors, pod), only=ORPHANS),
            mapped(NODE, lambda _: [key_of(s) for s in self.sets.list()], changed=_placement_changed),
        )

    async def reconcile(self, key: ObjectKey) -> float | None:
        daemonset = self.sets.get(key)
        if daemonset is None:
            self._failures.pop(key, None)
            return None
        selector = selector_of(daemonset)
        pods = await claim(self.context, DAEMON_SET, daemonset, selector, POD)
        if selector.empty or is_deleting(daemonset):
            return None
        revision, collisions = await self.history.current(daemonset, selector)
        digest, nodes = pod_hash(revision), self.nodes.list()
        if await self._merge_revisions(daemonset, revision, pods):
            return 0.0
        resting = self._nodes_in_backoff(key, daemonset, nodes)
        todo = plan(daemonset, nodes, pods, digest, self.clock.now(), resting)
        self._note_ended(key, daemonset, todo.ended)
        error = await self._carry_out(daemonset, todo.create, todo.delete, digest)
        left = await claim(self.context, DAEMON_SET, daemonset, selector, POD)
        now_s = self.clock.now()
        await self.writes.update_status(
            DAEMON_SET, daemonset, status_of(daemonset, nodes, left, digest, collisions, now_s)
        )
        if error is not None:
            raise error
        used = {labels_of(p).get(LABEL_CONTROLLER_REVISION_HASH, "") for p in left}
        live = {name_of(r) for r in self.history.of(daemonset) if pod_hash(r) in used} | {name_of(revision)}
        await self.history.truncate(daemonset, live)
        waits = [*resting.values(), next_available_s(left, daemonset["spec"].get("minReadySeconds") or 0, now_s)]
        return min((wait for wait in waits if wait is not None), default=None)

    async def _merge_revisions(self, daemonset: Object, kept: Object, pods: Iterable[Object]) -> bool:
        """Keep only one of several revisions with the same template, which an adoption can bring together.

        The pods of the others get its hash, so that they do not count as outdated. Returns whether there were any.
        """
        doubles = [r for r in self.history.of(daemonset) if name_of(r) != name_of(kept) and r["data"] == kept["data"]]
        hashes = {pod_hash(revision) for revision in doubles}
        for pod in pods:
            if labels_of(pod).get(LABEL_CONTROLLER_REVISION_HASH) in hashes:
                await self.writes.patch(
                    POD, pod, {"metadata": {"labels": {LABEL_CONTROLLER_REVISION_HASH: pod_hash(kept)}}}
                )
        for revision in doubles:
            await self.writes.delete(CONTROLLER_REVISION, revision)
        return bool(doubles)

    def _nodes_in_backoff(self, key: ObjectKey, daemonset: Object, nodes: Iterable[Object]) -> dict[str, float]:
        """Nodes where a failed pod is kept for now, with the seconds left. A change of the set ends every wait."""
        known, now_s = {name_of(node) for node in nodes}, self.clock.monotonic()
        generation = daemonset["metadata"].get("generation", 0)
        found = self._failures.get(key, {})
        kept = {node: past for node, past in found.items() if node in known and past.generation == generation}
        self._failures[key] = kept
        return {node: past.until_s - now_s for node, past in kept.items() if past.until_s > now_s}

    def _note_ended(self, key: ObjectKey, daemonset: Object, ended: Iterable[Object]) -> None:
        now_s, failures = self.clock.monotonic(), self._failures[key]
        for pod in ended:
            node = pod["spec"].get("nodeName", "")
            if phase(pod) == "Succeeded":
                message = f"Found succeeded daemon pod {key_of(pod)} on node {node}, will try to delete it"
                self.events.event(daemonset, "Normal", "SucceededDaemonPod", message)
                continue
            past = failures.get(node)
            count = 1 if past is None or now_s - past.until_s > CALM_AFTER_S else past.count + 1
            generation = daemonset["metadata"].get("generation", 0)
            failures[node] = Failures(count, now_s + FAILURE_BACKOFF.delay_s(count), generation)
            message = f"Found failed daemon pod {key_of(pod)} on node {node}, will try to kill it"
            self.events.event(daemonset, "Warning", "FailedDaemonPod", message)

    async def _carry_out(
        self, daemonset: Object, create: list[str], delete: list[Object], digest: str
    ) -> Exception | None:
        labels = {LABEL_CONTROLLER_REVISION_HASH: digest}
        generation = annotations_of(daemonset).get(GENERATION_ANNOTATION)
        if generation:
            labels[GENERATION_LABEL] = generation
        _, failed = await in_growing_batches(len(create), lambda i: self._create(daemonset, create[i], labels))
        return await all_at_once([self._delete(daemonset, pod) for pod in delete]) or failed

    async def _create(self, daemonset: Object, node: str, labels: dict[str, str]) -> None:
        try:
            pod = await self.writes.create(POD, make_pod(daemonset, node, labels))
        except Exception as error:
            if not is_namespace_terminating(error):
                self.events.event(daemonset, "Warning", "FailedCreate", f"Error creating: {error}")
            raise
        self.events.event(daemonset, "Normal", "SuccessfulCreate", f"Created pod: {name_of(pod)}")

    async def _delete(self, daemonset: Object, pod: Object) -> None:
        await self.writes.delete(POD, pod)
        self.events.event(daemonset, "Normal", "SuccessfulDelete", f"Deleted pod: {name_of(pod)}")


def _placement_changed(new: Object, old: Object) -> bool:
    return labels_of(new) != labels_of(old) or taints_of(new) != taints_of(old)
