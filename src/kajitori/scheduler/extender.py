"""Upstream's scheduler extenders: programs that take part in decisions over HTTP.

They are asked after the plugins, once for all nodes that are left. Their responses are applied to the cluster as it is
when they arrive.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import orjson

from kajitori.api.kinds import core
from kajitori.api.meta import Object, ObjectKey
from kajitori.client.interface import Disconnected
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.client.transport import Transport, TransportSettings
from kajitori.kit.clock import Clock
from kajitori.scheduler.framework import SCORE_MAX, Handle
from kajitori.scheduler.model.pod_view import PodView

EXTENDER_SCORE_MAX = 10


@dataclass(frozen=True, slots=True)
class ExtenderSettings:
    """`access` has the URL to which verbs are appended; an extender is not asked for a verb that is empty."""

    access: ClusterAccess
    filter_verb: str = ""
    preempt_verb: str = ""
    prioritize_verb: str = ""
    bind_verb: str = ""
    weight: int = 1
    timeout_s: float = 5.0
    knows_nodes: bool = False
    """Whether the extender needs only the names of nodes (`nodeCacheCapable`)."""
    managed_resources: tuple[str, ...] = ()
    """The extender is asked only about pods that request one of these; about all pods when the list is empty."""
    ignored_resources: tuple[str, ...] = ()
    """Those of them that the scheduler itself does not count."""
    ignorable: bool = False
    """Whether scheduling continues when this extender fails."""


Proposals = Mapping[str, tuple[Sequence[PodView], int]]
"""Maps a node to the pods that would have to leave it, and to the number of disruption budgets that would break."""


class ExtenderFailed(Exception):
    """An extender failed or returned an error; the message names it."""


@dataclass(slots=True)
class ExtenderResults:
    """The extenders' responses about the nodes that the plugins left."""

    kept: list[str]
    rejected: dict[str, str] = field(default_factory=dict)
    """Maps a rejected node to the reason."""
    hopeless: dict[str, str] = field(default_factory=dict)
    """The same for nodes that stay infeasible even when pods leave."""
    scores: dict[str, float] = field(default_factory=dict)
    victims: dict[str, tuple[list[str], int]] | None = None
    """Maps a node to the uids of the pods to evict and the number of broken budgets; None if no extender was asked."""


class Extender:
    def __init__(self, settings: ExtenderSettings, clock: Clock) -> None:
        self.settings = settings
        timeout = TransportSettings(timeout_s=settings.timeout_s)
        self._wire = Transport(settings.access, clock, "kajitori-scheduler", timeout)

    def concerns(self, pod: PodView) -> bool:
        """Whether the extender is asked about this pod: it manages one of the pod's resources, or lists none."""
        managed = self.settings.managed_resources
        return not managed or not pod.resources_named.isdisjoint(managed)

    async def filter(self, pod: PodView, opinions: ExtenderResults, handle: Handle) -> None:
        """Leaves in `opinions` only the nodes that this extender accepts too. Raises ExtenderFailed."""
        response = await self._ask(self.settings.filter_verb, self._about_nodes(pod, opinions.kept, handle))
        if response.get("error"):
            raise ExtenderFailed(str(response["error"]))
        kept = response.get("nodenames")
        if kept is None:
            kept = [node["metadata"]["name"] for node in (response.get("nodes") or {}).get("items") or ()]
        if unknown := sorted(set(kept) - set(opinions.kept)):
            raise ExtenderFailed(
                f'extender "{self.settings.access.server}" claims a filtered node "{unknown[0]}" '
                "which is not found in the input node list"
            )
        opinions.kept = list(kept)
        opinions.rejected |= response.get("failednodes") or {}
        opinions.hopeless |= response.get("failedandunresolvablenodes") or {}

    async def prioritize(self, pod: PodView, nodes: Sequence[str], handle: Handle) -> dict[str, float]:
        """Ask the extender to score these nodes, and return the weighted scores by node. Raises ExtenderFailed.

        Extenders score from 0 to 10, so their scores are scaled to the plugins' 0 to 100.
        """
        response = await self._send(self.settings.prioritize_verb, self._about_nodes(pod, nodes, handle))
        scores = (_lower(each) for each in response or ())
        factor = self.settings.weight * SCORE_MAX / EXTENDER_SCORE_MAX
        return {each["host"]: each["score"] * factor for each in scores}

    async def preempt(self, pod: PodView, victims: Proposals) -> dict[str, tuple[list[str], int]]:
        """Send the proposed victims of a preemption to the extender, and return those that it selects.

        The result maps each node to the uids of the pods to evict and the number of PodDisruptionBudgets that this
        violates. Raises ExtenderFailed.
        """
        question: Object = {"Pod": pod.document}
        if self.settings.knows_nodes:
            question["NodeNameToMetaVictims"] = {
                node: {"Pods": [{"UID": victim.uid} for victim in pods], "NumPDBViolations": violations}
                for node, (pods, violations) in victims.items()
            }
        else:
            question["NodeNameToVictims"] = {
                node: {"Pods": [victim.document for victim in pods], "NumPDBViolations": violations}
                for node, (pods, violations) in victims.items()
            }
        response = await self._ask(self.settings.preempt_verb, question)
        found: dict[str, tuple[list[str], int]] = {}
        for node, each in (response.get("nodenametometavictims") or {}).items():
            chosen = _lower(each)
            uids = [_lower(victim)["uid"] for victim in chosen.get("pods") or ()]
            if uids:
                found[node] = (uids, int(chosen.get("numpdbviolations") or 0))
            elif not self.settings.ignorable:
                raise ExtenderFailed(f'expected at least one victim pod on node "{node}"')
        return found

    async def bind(self, pod: PodView, node: str) -> None:
        """Ask the extender to bind the pod to the node. Raises ExtenderFailed."""
        question = {"PodName": pod.name, "PodNamespace": pod.namespace, "PodUID": pod.uid, "Node": node}
        response = await self._ask(self.settings.bind_verb, question)
        if response.get("error"):
            raise ExtenderFailed(str(response["error"]))

    def _about_nodes(self, pod: PodView, names: Sequence[str], handle: Handle) -> Object:
        """Build the body of a filter or prioritize request, with the nodes' names or their whole objects."""
        if self.settings.knows_nodes:
            return {"Pod": pod.document, "Nodes": None, "NodeNames": list(names)}
        informer = handle.cache.informer(core.NODE)
        nodes = [node for name in names if (node := informer.get(ObjectKey("", name)))]
        return {"Pod": pod.document, "Nodes": {"metadata": {}, "items": nodes}, "NodeNames": None}

    async def _ask(self, verb: str, question: Object) -> Object:
        """Send a request, and return the response as an object whose field names are in lower case."""
        response = await self._send(verb, question)
        return _lower(response) if isinstance(response, dict) else {}

    async def _send(self, verb: str, question: Object) -> Any:
        server = self.settings.access.server
        headers = {"Content-Type": "application/json"}
        try:
            response = await self._wire.request("POST", f"/{verb.lstrip('/')}", orjson.dumps(question), headers)
            if response.status != 200:
                raise ExtenderFailed(f"failed {verb} with extender at URL {server}, code {response.status}")
            return orjson.loads(response.body)
        except Disconnected as error:
            raise ExtenderFailed(f'extender "{server}": {error}') from error
        except orjson.JSONDecodeError as error:
            raise ExtenderFailed(f'extender "{server}" did not answer {verb} in JSON: {error}') from error


def _lower(document: Mapping[str, Any]) -> dict[str, Any]:
    """Return the object with its field names in lower case. Like upstream, we accept them in any case."""
    return {name.lower(): value for name, value in document.items()}


def filtering(extenders: Sequence[Extender]) -> Iterator[Extender]:
    return (extender for extender in extenders if extender.settings.filter_verb)


async def consult(extenders: Sequence[Extender], pod: PodView, nodes: list[str], handle: Handle) -> ExtenderResults:
    """Ask all extenders in turn. Raises ExtenderFailed for one that cannot be ignored."""
    opinions = ExtenderResults(nodes)
    for extender in filtering(extenders):
        if opinions.kept:
            try:
                await extender.filter(pod, opinions, handle)
            except ExtenderFailed:
                if not extender.settings.ignorable:
                    raise
    if len(opinions.kept) > 1:
        for extender in extenders:
            if extender.settings.prioritize_verb:
                try:
                    scores = await extender.prioritize(pod, opinions.kept, handle)
                except ExtenderFailed:
                    continue  # upstream too goes on without the preferences of one that fails
                for node, score in scores.items():
                    opinions.scores[node] = opinions.scores.get(node, 0.0) + score
    return opinions


async def review(extenders: Sequence[Extender], pod: PodView, proposals: Proposals) -> dict[str, tuple[list[str], int]]:
    """Pass the proposed preemptions through each extender in turn, and return those that remain.

    The result maps each node to its victims' uids and the number of violated PodDisruptionBudgets. Raises
    ExtenderFailed for an extender that cannot be ignored.
    """
    # An extender is sent pods, and responds with uids. So `left` and `found` hold the same victims in these two forms.
    left = dict(proposals)
    found = {node: ([victim.uid for victim in victims], violated) for node, (victims, violated) in proposals.items()}
    for extender in extenders:
        if extender.settings.preempt_verb and left:
            try:
                found = await extender.preempt(pod, left)
            except ExtenderFailed:
                if not extender.settings.ignorable:
                    raise
                continue
            by_uid = {victim.uid: victim for pods, _ in left.values() for victim in pods}
            left = {}
            for node, (uids, violated) in found.items():
                left[node] = [by_uid[uid] for uid in uids if uid in by_uid], violated
    return found
