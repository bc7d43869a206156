"""More important pods and the capacity freed for them, while victims take time to end and other pods come and go."""

from collections import Counter

from kajitori.api.kinds import core
from kajitori.scheduler.decide import Profile
from kajitori.scheduler.framework import PreBind
from tests.support.scheduler.live import BOUND, STORAGE_CLASS, claim, node, pod, running, volume, with_claim

LOW, MEDIUM, HIGH = 1, 50, 100


async def nominations(cluster):
    pods = (await cluster.plane.client.list(core.POD)).items
    found = {p["metadata"]["name"]: p.get("status", {}).get("nominatedNodeName") for p in pods}
    return {name: where for name, where in found.items() if where}


async def leaving(cluster):
    """Names of the pods that are being deleted; their node would end them."""
    pods = (await cluster.plane.client.list(core.POD)).items
    return sorted(p["metadata"]["name"] for p in pods if p["metadata"].get("deletionTimestamp"))


async def end(cluster, *names):
    for name in names or await leaving(cluster):
        await cluster.plane.client.delete(core.POD, name, "default", grace_period_s=0)
    await cluster.clock.advance(12)


async def nominate(cluster, name, where):
    """Nominate a node, as a cluster autoscaler or another scheduler does."""
    patch = {"status": {"nominatedNodeName": where}}
    await cluster.plane.client.patch(core.POD, name, patch, "default", subresource="status")
    await cluster.clock.advance(0.1)


async def test_highest_priority_pod_takes_capacity_freed_for_another():
    low = [pod(f"low-{n}", priority=LOW) for n in range(4)]
    async with running(node("a", cpu="5"), *low) as cluster:
        await cluster.add(pod("medium", cpu="3", priority=MEDIUM))
        assert await nominations(cluster) == {"medium": "a"}
        assert len(await leaving(cluster)) == 2
        await cluster.add(pod("high", cpu="4", priority=HIGH))
        assert await nominations(cluster) == {"high": "a"}
        assert len(await leaving(cluster)) == 3
        await end(cluster)
        placed = await cluster.placed()
        assert (placed["high"], placed["medium"]) == ("a", "")


async def test_pod_that_fits_beside_the_victims_does_not_wait_for_them():
    async with running(node("a", cpu="2"), pod("low", priority=LOW)) as cluster:
        await cluster.add(pod("medium", cpu="2", priority=MEDIUM))
        await cluster.add(pod("high", cpu="1", priority=HIGH))
        assert await cluster.node_of("high") == "a"
        await end(cluster, "low")
        assert await cluster.placed() == {"high": "a", "medium": ""}
        assert await nominations(cluster) == {}


async def test_nomination_is_cleared_when_its_node_is_deleted():
    taint = {"key": "k", "value": "v", "effect": "NoSchedule"}
    for others in ([], [node("closed", taints=[taint])]):
        async with running(node("a", cpu="1"), *others, pod("low", priority=LOW)) as cluster:
            await cluster.add(pod("medium", priority=MEDIUM))
            assert await nominations(cluster) == {"medium": "a"}
            await cluster.plane.client.delete(core.NODE, "a")
            await end(cluster, "low")
            assert await nominations(cluster) == {}


class NotReady(PreBind):
    name = "NotReady"

    def concerns(self, pod, node, cluster):
        return pod.name == "medium"

    async def pre_bind(self, pod, node, handle):
        raise OSError("not ready")


async def test_nomination_is_cleared_when_pre_bind_fails():
    profile = Profile().with_plugins(NotReady())
    async with running(node("a", cpu="1"), pod("low", priority=LOW), profile=profile) as cluster:
        await cluster.add(pod("medium", priority=MEDIUM))
        assert await nominations(cluster) == {"medium": "a"}
        await end(cluster, "low")
        assert await nominations(cluster) == {}


async def test_node_with_fewer_victims_beats_an_externally_nominated_one():
    there = [pod("one", cpu="2", priority=LOW, nodeName="a"), pod("two", cpu="2", priority=LOW, nodeName="a")]
    there.append(pod("three", cpu="3", priority=LOW, nodeName="b"))
    async with running(node("a"), node("b"), *there) as cluster:
        high = pod("high", cpu="4", priority=HIGH, schedulingGates=[{"name": "example.com/wait"}])
        await cluster.add(high)
        await nominate(cluster, "high", "a")
        await cluster.plane.client.patch(core.POD, "high", {"spec": {"schedulingGates": None}}, "default")
        await cluster.clock.advance(0.1)
        assert await nominations(cluster) == {"high": "b"}
        assert await leaving(cluster) == ["three"]
        await end(cluster)
        assert await cluster.node_of("high") == "b"


async def test_nomination_to_an_undersized_node_blocks_no_pod():
    async with running(node("a")) as cluster:
        await cluster.add(pod("large", cpu="5", priority=LOW, schedulingGates=[{"name": "example.com/wait"}]))
        await nominate(cluster, "large", "a")
        await cluster.plane.client.patch(core.POD, "large", {"spec": {"schedulingGates": None}}, "default")
        await cluster.add(pod("small", cpu="3", priority=LOW))
        await cluster.clock.advance(12)
        assert await cluster.placed() == {"large": "", "small": "a"}
        assert await nominations(cluster) == {}


async def test_nomination_does_not_block_a_higher_priority_pod():
    async with running(node("a")) as cluster:
        await cluster.add(pod("low", cpu="4", priority=LOW, schedulingGates=[{"name": "example.com/wait"}]))
        await nominate(cluster, "low", "a")
        await cluster.add(pod("high", cpu="4", priority=HIGH))
        await cluster.plane.client.patch(core.POD, "low", {"spec": {"schedulingGates": None}}, "default")
        await cluster.clock.advance(12)
        assert await cluster.placed() == {"low": "", "high": "a"}
        assert await nominations(cluster) == {}


async def test_pending_pods_do_not_take_the_preemptors_capacity():
    async with running(node("a", cpu="5"), *(pod(f"there-{n}", priority=MEDIUM) for n in range(5))) as cluster:
        await cluster.add(*(pod(f"waiting-{n}", priority=MEDIUM) for n in range(5)))
        await cluster.add(pod("high", cpu="3", priority=HIGH))
        victims = await leaving(cluster)
        assert len(victims) == 3
        for victim in victims:
            await end(cluster, victim)
        placed = await cluster.placed()
        assert placed["high"] == "a"
        assert not any(where for name, where in placed.items() if name.startswith("waiting"))


async def test_read_write_once_pod_claim_goes_to_the_higher_priority_pod():
    alone = {"accessModes": ["ReadWriteOncePod"]}
    claims = [claim(name, volumeName=f"pv-{name}", **alone) for name in ("one", "two")]
    volumes = [volume(f"pv-{name}", "a") for name in ("one", "two")]
    for each in (*claims, *volumes):
        each["metadata"]["annotations"] = BOUND
    users = [with_claim(f"user-{name}", name) for name in ("one", "two")]
    async with running(node("a"), *volumes, *claims, *users) as cluster:
        high = with_claim("high", "one")
        second = {"name": "w", "persistentVolumeClaim": {"claimName": "two"}}
        high["spec"] |= {"priority": HIGH, "volumes": [*high["spec"]["volumes"], second]}
        await cluster.add(high)
        assert await leaving(cluster) == ["user-one", "user-two"]
        await end(cluster)
        assert await cluster.node_of("high") == "a"


async def test_no_eviction_for_a_pod_that_would_still_not_fit():
    """This holds for a pod whose required neighbours are missing, and for one that a node does not accept."""
    term = {"labelSelector": {"matchLabels": {"app": "friend"}}, "topologyKey": "kubernetes.io/hostname"}
    lonely = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    async with running(node("a", cpu="1"), pod("low", priority=LOW)) as cluster:
        await cluster.add(
            pod("lonely", priority=HIGH, affinity=lonely),
            pod("elsewhere", priority=HIGH, nodeSelector={"disk": "ssd"}),
        )
        await cluster.clock.advance(12)
        assert await leaving(cluster) == []
        assert await cluster.placed() == {"low": "a", "lonely": "", "elsewhere": ""}


async def test_preemption_also_satisfies_spread_constraints():
    """Evicting one pod of low priority would free enough capacity, but only without two of them are the nodes even."""
    app = {"app": "web"}
    constraint = {"maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "DoNotSchedule"}
    pods = [pod("high", cpu="9", priority=HIGH, nodeName="a")]
    pods += [pod(f"low-{n}", cpu="3", priority=LOW, nodeName="b") for n in range(3)]
    medium = pod("medium", cpu="3", priority=MEDIUM)
    medium["spec"]["topologySpreadConstraints"] = [{**constraint, "labelSelector": {"matchLabels": app}}]
    for each in (*pods, medium):
        each["metadata"]["labels"] = app
    async with running(node("a", cpu="10"), node("b", cpu="10"), *pods) as cluster:
        await cluster.add(medium)
        assert len(await leaving(cluster)) == 2
        await end(cluster)
        assert Counter((await cluster.placed()).values()) == {"a": 1, "b": 2}


async def test_victim_still_waiting_for_its_volume_is_requeued():
    """It is not on its node yet: it need not be deleted, and its capacity is free at once."""
    async with running(node("a", cpu="1"), STORAGE_CLASS, claim(), with_claim("low")) as cluster:
        await cluster.clock.advance(5)
        assert await nominations(cluster) == {"low": "a"}
        await cluster.add(pod("high", priority=HIGH))
        await cluster.clock.advance(12)
        assert await cluster.placed() == {"low": "", "high": "a"}
        assert await leaving(cluster) == []
        assert await nominations(cluster) == {}
        (event,) = await cluster.events("Preempted")
        assert event["message"].endswith("on node a (in kube-scheduler memory).")


async def test_victim_deleted_while_waiting_frees_its_capacity_for_all():
    async with running(node("a", cpu="1"), STORAGE_CLASS, claim(), with_claim("low")) as cluster:
        await cluster.add(pod("next"))
        assert await cluster.node_of("next") == ""
        await cluster.plane.client.delete(core.POD, "low", "default")
        await cluster.clock.advance(12)
        assert await cluster.placed() == {"next": "a"}
