"""The pods of one namespace stop neither the event loop nor the pods of another."""

import asyncio

import pytest

from kajitori.api.kinds.core import POD
from kajitori.api.meta import condition_of
from kajitori.kit import activity
from kajitori.scheduler import scheduler
from kajitori.scheduler.devices import allocator, sliced_attempts
from kajitori.scheduler.explain.queries import respond
from tests.support.devices import DRIVER, device, device_class, request, resource_claim, resource_slice, uses
from tests.support.scheduler.live import node, pod, running

OTHER = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "other"}}
BYSTANDER = pod("web", "0") | {"metadata": {"name": "web", "namespace": "other"}}


def long_search(count):
    """Each device differs, and only the first ones suit the second request."""
    devices = [device(f"d{number}", {"numa": number}) for number in range(9)]
    requests = request("any", count=4), request("low", f'device.attributes["{DRIVER}"].numa < 5', count=count)
    claim = resource_claim("c", *requests, constraints=[{"distinctAttribute": f"{DRIVER}/numa"}])
    return node("a"), device_class(), resource_slice("a", *devices), claim


@pytest.mark.parametrize(("count", "message"), [(5, None), (6, "1 cannot allocate all claims")])
async def test_a_long_search_for_devices_lets_others_pass_and_keeps_its_result(monkeypatch, count, message):
    monkeypatch.setattr(sliced_attempts, "SLICE_STEPS", 100)
    async with running(OTHER, *long_search(count)) as cluster:
        step, decided = allocator.Search._step, []

        def slow_step(search):
            cluster.clock.jump_to(cluster.clock.monotonic() + 0.0001)
            step(search)

        monkeypatch.setattr(allocator.Search, "_step", slow_step)
        cluster.scheduler.core.records.listeners.append(lambda record: decided.append(record.name))
        cluster.scheduler.pause()
        await cluster.add(pod("train", "0", **uses("c")), BYSTANDER)
        cluster.scheduler.resume()
        await cluster.clock.advance(5)
        assert decided == ["web", "train"]
        assert await cluster.placed() == {"web": "a", "train": "" if message else "a"}
        assert not message or message in condition_of(await cluster.get("train"), "PodScheduled")["message"]


async def test_hanging_bindings_hold_only_their_own_namespace(monkeypatch):
    monkeypatch.setattr(scheduler, "WRITES_AT_ONCE", 4)
    async with running(OTHER, node("a")) as cluster:
        create, responds = cluster.plane.client.create, asyncio.Event()

        async def hanging_create(resource, obj, *arguments, **options):
            if options.get("subresource") == "binding" and obj["metadata"]["namespace"] == "default":
                await responds.wait()
            return await create(resource, obj, *arguments, **options)

        monkeypatch.setattr(cluster.plane.client, "create", hanging_create)
        await cluster.add(*(pod(f"p{number}", "0") for number in range(20)), BYSTANDER)
        await cluster.clock.advance(1.1)
        assert [name for name, where in (await cluster.placed()).items() if where] == ["web"]
        assert len(cluster.scheduler.core.placements.in_flight) == 4
        responds.set()
        await cluster.clock.settle()
        assert all((await cluster.placed()).values())


@pytest.mark.parametrize(("work", "end"), [("pod", "back-off"), ("Pod", "edit"), ("pod", "replacement")])
async def test_a_pod_that_stalled_the_process_is_set_aside(monkeypatch, work, end):
    monkeypatch.setitem(activity.SUSPECTS, f"{work} default/poison", 1_800_000_600.0)
    async with running(node("a"), pod("poison"), pod("web")) as cluster:
        await cluster.clock.advance(500)
        assert await cluster.placed() == {"poison": "", "web": "a"}
        (event,) = await cluster.events("SetAside")
        assert event["involvedObject"]["name"] == "poison" and "in 10 min" in event["message"]
        assert "stalled" in respond(event["involvedObject"], cluster.scheduler.core)["waitingFor"]["message"]
        if end == "edit":
            await cluster.plane.client.patch(POD, "poison", {"spec": {"activeDeadlineSeconds": 9}}, "default")
        elif end == "replacement":
            await cluster.plane.client.delete(POD, "poison", "default")
            await cluster.add(pod("poison"))
        await cluster.clock.advance(101 if end == "back-off" else 1)
        assert await cluster.node_of("poison") == "a"
