"""Changes after which a waiting pod is tried again, and others: a missed wake-up costs five minutes."""

from dataclasses import dataclass
from typing import ClassVar

import pytest

from kajitori.api.kinds import core, storage
from kajitori.scheduler.decide import Profile
from kajitori.scheduler.framework import Change, Filter, passes_now
from tests.support.scheduler.live import BOUND, STORAGE_CLASS, claim, node, pod, running, volume, with_claim

WEB, ZONE, HOST = {"app": "web"}, "topology.kubernetes.io/zone", "kubernetes.io/hostname"
TAINT = {"key": "k", "value": "v", "effect": "NoSchedule"}


def labelled(document, **labels):
    document["metadata"]["labels"] = {**document["metadata"].get("labels", {}), **labels}
    return document


def zoned(name, zone, **spec):
    return labelled(node(name, **spec), **{ZONE: zone})


def near(kind, key=HOST):
    term = {"labelSelector": {"matchLabels": WEB}, "topologyKey": key}
    return {"affinity": {kind: {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}


def web(name, at="", **spec):
    return labelled(pod(name, **spec, **({"nodeName": at} if at else {})), **WEB)


def spread(**more):
    constraint = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule", **more}
    return {"topologySpreadConstraints": [{**constraint, "labelSelector": {"matchLabels": WEB}}]}


def listening(name, at=""):
    found = pod(name, **({"nodeName": at} if at else {}))
    found["spec"]["containers"][0]["ports"] = [{"containerPort": 80, "hostPort": 80}]
    return found


def bound(name, to, **spec):
    found = claim(name, volumeName=to, **spec)
    found["metadata"]["annotations"] = BOUND
    return found


def placing(**spec):
    expression = {"key": "disk", "operator": "In", "values": ["ssd"]}
    terms = {"nodeSelectorTerms": [{"matchExpressions": [expression]}]}
    return {"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}, **spec}


def added(document):
    return lambda client: client.create(*_kind(document), document["metadata"].get("namespace"))


def _kind(document):
    kinds = {"Node": core.NODE, "Pod": core.POD, "PersistentVolume": core.PERSISTENT_VOLUME}
    kinds |= {"PersistentVolumeClaim": core.PERSISTENT_VOLUME_CLAIM, "StorageClass": storage.STORAGE_CLASS}
    return kinds[document["kind"]], document


def changed(resource, name, subresource="", **patch):
    namespace = "default" if resource.namespaced else None
    return lambda client: client.patch(resource, name, patch, namespace, subresource=subresource)


def gone(resource, name):
    namespace = "default" if resource.namespaced else None
    return lambda client: client.delete(resource, name, namespace, grace_period_s=0)


def relabelled(resource, name, **labels):
    return changed(resource, name, metadata={"labels": labels})


SPREAD_OUT = [zoned("a", "1"), zoned("b", "2", taints=[TAINT]), web("one", at="a"), web("two", at="a")]
HELPS = {
    "a node that the selector wants": ([node("a")], pod("p", **placing()), added(labelled(node("b"), disk="ssd"))),
    "a label that the selector wants": ([node("a")], pod("p", **placing()), relabelled(core.NODE, "a", disk="ssd")),
    "a taint is taken away": ([node("a", taints=[TAINT])], pod("p"), changed(core.NODE, "a", spec={"taints": None})),
    "the pod tolerates more": (
        [node("a", taints=[TAINT])],
        pod("p"),
        changed(core.POD, "p", spec={"tolerations": [{"key": "k", "operator": "Exists"}]}),
    ),
    "a node is opened": (
        [node("a", unschedulable=True)],
        pod("p"),
        changed(core.NODE, "a", spec={"unschedulable": None}),
    ),
    "a pod leaves its room": (
        [node("a"), pod("there", cpu="3", nodeName="a")],
        pod("p", cpu="2"),
        gone(core.POD, "there"),
    ),
    "a pod is over": (
        [node("a"), pod("there", cpu="3", nodeName="a")],
        pod("p", cpu="2"),
        changed(core.POD, "there", "status", status={"phase": "Failed"}),
    ),
    "a node has more room": (
        [node("a", cpu="1")],
        pod("p", cpu="2"),
        changed(core.NODE, "a", "status", status={"allocatable": {"cpu": "2"}}),
    ),
    "the port is free": ([node("a"), listening("there", at="a")], listening("p"), gone(core.POD, "there")),
    "company comes": ([zoned("a", "1")], pod("p", **near("podAffinity", ZONE)), added(web("friend"))),
    "somebody becomes company": (
        [node("a"), pod("friend", nodeName="a")],
        pod("p", **near("podAffinity")),
        relabelled(core.POD, "friend", **WEB),
    ),
    "company gets a domain": (
        [node("a"), web("friend", at="a")],
        pod("p", **near("podAffinity", ZONE)),
        relabelled(core.NODE, "a", **{ZONE: "1"}),
    ),
    "who is avoided leaves": (
        [node("a"), web("foe", at="a")],
        pod("p", **near("podAntiAffinity")),
        gone(core.POD, "foe"),
    ),
    "who is avoided changes": (
        [node("a"), web("foe", at="a")],
        pod("p", **near("podAntiAffinity")),
        relabelled(core.POD, "foe", app=None),
    ),
    "who avoids the pod leaves": (
        [node("a"), pod("shy", nodeName="a", **near("podAntiAffinity"))],
        web("p"),
        gone(core.POD, "shy"),
    ),
    "the pod is not avoided any more": (
        [node("a"), pod("shy", nodeName="a", **near("podAntiAffinity"))],
        web("p"),
        relabelled(core.POD, "p", app="other"),
    ),
    "spread: one comes elsewhere": (SPREAD_OUT, web("p", **spread(maxSkew=2)), added(web("three", at="b"))),
    "spread: one becomes another's": (
        SPREAD_OUT,
        web("p", **spread(maxSkew=2)),
        relabelled(core.POD, "two", app="other"),
    ),
    "spread: one leaves": (SPREAD_OUT, web("p", **spread(maxSkew=2)), gone(core.POD, "two")),
    "spread: a new node": (SPREAD_OUT, web("p", **spread()), added(zoned("c", "3"))),
    "spread: a node joins a domain": (
        [*SPREAD_OUT, node("c")],
        web("p", **spread()),
        relabelled(core.NODE, "c", **{ZONE: "3"}),
    ),
    "spread: a domain vanishes": (SPREAD_OUT, web("p", **spread()), gone(core.NODE, "b")),
    "spread: a domain loses its label": (SPREAD_OUT, web("p", **spread()), relabelled(core.NODE, "b", **{ZONE: None})),
    "spread: a domain is closed by a taint": (
        [zoned("a", "1"), zoned("b", "2", cpu="0"), web("one", at="a")],
        web("p", **spread(nodeTaintsPolicy="Honor")),
        changed(core.NODE, "b", spec={"taints": [TAINT]}),
    ),
    "the claim is made": ([node("a"), volume("pv", "a")], with_claim("p"), added(bound("data", "pv"))),
    "the claim is bound": (
        [node("a"), volume("pv", "a"), claim(volumeName="pv")],
        with_claim("p"),
        changed(core.PERSISTENT_VOLUME_CLAIM, "data", metadata={"annotations": BOUND}),
    ),
    "the volume is there": ([node("a"), bound("data", "pv")], with_claim("p"), added(volume("pv", "a"))),
    "the volume's node comes": ([node("b"), volume("pv", "a"), bound("data", "pv")], with_claim("p"), added(node("a"))),
    "the only user leaves": (
        [node("a"), volume("pv", "a"), bound("data", "pv", accessModes=["ReadWriteOncePod"]), with_claim("there")],
        with_claim("p"),
        gone(core.POD, "there"),
    ),
}
IN_VAIN = {
    "a node that the pod does not tolerate": (
        [node("a", taints=[TAINT])],
        pod("p"),
        added(node("b", taints=[TAINT])),
    ),
    "a label that nobody asked for": ([node("a")], pod("p", **placing()), relabelled(core.NODE, "a", disk="hdd")),
    "a closed node": ([node("a", unschedulable=True)], pod("p"), added(node("b", unschedulable=True))),
    "not enough room": (
        [node("a", cpu="1")],
        pod("p", cpu="3"),
        changed(core.NODE, "a", "status", status={"allocatable": {"cpu": "2"}}),
    ),
    "a pod that has nothing to do with it": (
        [node("a")],
        pod("p", **near("podAffinity")),
        added(pod("stranger")),
    ),
    "somebody else's claim": ([node("a")], with_claim("p"), added(claim("other"))),
    "another label of the pod": ([node("a", cpu="1")], pod("p", cpu="3"), relabelled(core.POD, "p", new="")),
}


async def _after(setting, waiting, change):
    """The number of attempts for the pod before and after the change, and its node."""
    async with running(STORAGE_CLASS, *setting) as cluster:
        await cluster.add(waiting)
        await cluster.clock.advance(20)
        uid = (await cluster.get("p"))["metadata"]["uid"]
        assert await cluster.node_of("p") == ""
        before = cluster.scheduler._queue.attempts(uid)[0]
        await change(cluster.plane.client)
        await cluster.clock.advance(2)
        return before, cluster.scheduler._queue.attempts(uid)[0], await cluster.node_of("p")


@pytest.mark.sweep
@pytest.mark.parametrize("scenario", HELPS)
async def test_relevant_change_requeues_the_pod(scenario):
    assert (await _after(*HELPS[scenario]))[2]


@pytest.mark.parametrize("scenario", IN_VAIN)
async def test_irrelevant_change_causes_no_attempt(scenario):
    before, after, where = await _after(*IN_VAIN[scenario])
    assert (after, where) == (before, "")


@dataclass  # which has no hash
class Green(Filter):
    """Requires the colour that a pod names; counts the events that it is asked about."""

    name: ClassVar[str] = "Green"
    wakes_on: ClassVar[Change] = Change.NODE
    asked: int = 0

    def filter(self, pod, cluster):
        return cluster.nodes.label_column("colour") == cluster.nodes.value_id("colour", pod.labels["colour"])

    def alike(self, pod):
        return pod.labels["colour"] if pod.labels["colour"] != "broken" else []

    def helped_by(self, pod, event, cluster):
        self.asked += 1
        return passes_now(self, pod, event, cluster)


async def test_equivalent_pending_pods_are_checked_once():
    plugin = Green()
    colours = {"green": 20, "red": 20, "broken": 2}
    pods = [labelled(pod(f"{colour}-{n}"), colour=colour) for colour, count in colours.items() for n in range(count)]
    async with running(node("a", cpu="99"), *pods, profile=Profile().with_plugins(plugin)) as cluster:
        await cluster.clock.advance(20)
        plugin.asked = 0
        await cluster.plane.client.patch(core.NODE, "a", {"metadata": {"labels": {"colour": "green"}}})
        await cluster.clock.advance(0.1)
        assert plugin.asked == 2 + colours["broken"]
        await cluster.clock.advance(2)
        assert {name for name, where in (await cluster.placed()).items() if where} == {f"green-{n}" for n in range(20)}


class Counting(Filter):
    """Only counts the pods that are tried."""

    name = "Counting"

    def __init__(self):
        self.tried = []

    def filter(self, pod, cluster):
        self.tried.append(pod.name)


async def test_capacity_for_one_pod_does_not_requeue_all():
    counting = Counting()
    there = [pod(f"there-{n}", nodeName="a") for n in range(4)]
    waiting = [pod(f"waiting-{n:02}") for n in range(30)]
    large = pod("large", cpu="2", priority=-1)
    async with running(node("a"), *there, profile=Profile().with_plugins(counting)) as cluster:
        await cluster.add(*waiting, large)
        await cluster.clock.advance(20)
        came = []
        for number in range(3):
            counting.tried.clear()
            await cluster.plane.client.delete(core.POD, f"there-{number}", "default", grace_period_s=0)
            await cluster.clock.advance(12)
            assert len(counting.tried) <= 4
            came.append(sorted(n for n, where in (await cluster.placed()).items() if where and n > "waiting"))
        assert [len(names) for names in came] == [1, 2, 3]
        await cluster.plane.client.patch(
            core.NODE, "a", {"status": {"allocatable": {"cpu": "32"}}}, subresource="status"
        )
        await cluster.clock.advance(12)
        assert [name for name, where in (await cluster.placed()).items() if not where] == ["large"]
