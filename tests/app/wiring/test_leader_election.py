"""The processes that elect a leader, and the behaviour of those that do not lead."""

import asyncio
from pathlib import Path

import pytest

from kajitori.api.kinds.coordination import LEASE
from kajitori.app.wiring.leader_election import has_equals, keep_leading, lead, scheduler_lease
from kajitori.cluster.component_options import ComponentOptions
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.kit.errors import CommandError
from kajitori.kit.exposition import Metrics
from kajitori.testing.cluster import ControlPlane

LEASE_OF_SCHEDULER = scheduler_lease("default-scheduler")


@pytest.mark.parametrize(
    ("store", "expected"), [("sqlite", False), ("memory", False), ("etcd", True), ("etcd://10.0.0.1:2379", True)]
)
def test_shared_datastore_enables_leader_election(tmp_path: Path, store: str, expected: bool) -> None:
    write_record(Layout(tmp_path), ClusterRecord(store=store))
    assert has_equals(ComponentOptions(data_dir=tmp_path)) is expected
    assert has_equals(ComponentOptions(data_dir=tmp_path, leader_elect=not expected)) is not expected


def test_kubeconfig_enables_leader_election(tmp_path: Path) -> None:
    assert has_equals(ComponentOptions(data_dir=tmp_path, kubeconfig=tmp_path / "config"))


def test_schedulers_of_other_names_do_not_wait_for_the_default_one() -> None:
    assert scheduler_lease("default-scheduler").name == "kube-scheduler"
    assert scheduler_lease("green").name == "green"


async def test_one_of_two_leads_and_the_other_stands_by(tmp_path: Path) -> None:
    options = ComponentOptions(data_dir=tmp_path, leader_elect=True)
    acting: list[str] = []

    async with ControlPlane() as plane:

        def start(name: str) -> asyncio.Task[None]:
            async def act() -> None:
                acting.append(name)
                await asyncio.Event().wait()

            return asyncio.create_task(lead(options, plane.client, plane.clock, LEASE_OF_SCHEDULER, act, Metrics()))

        first = start("first")
        await plane.virtual.settle()
        second = start("second")
        await plane.virtual.advance(60)
        assert acting == ["first"]
        first.cancel()
        await asyncio.gather(first, return_exceptions=True)
        await plane.virtual.advance(6)
        assert acting == ["first", "second"]
        second.cancel()
        await asyncio.gather(second, return_exceptions=True)


async def test_a_lost_lease_ends_the_process_with_a_reason(tmp_path: Path) -> None:
    async with ControlPlane() as plane:
        options = ComponentOptions(data_dir=tmp_path, leader_elect=True)
        leading = asyncio.create_task(
            lead(
                options,
                plane.client,
                plane.clock,
                scheduler_lease("default-scheduler"),
                asyncio.Event().wait,
                Metrics(),
            )
        )
        await plane.virtual.settle()
        lease = await plane.client.get(LEASE, "kube-scheduler", "kube-system")
        stolen = {**lease, "spec": {**lease["spec"], "holderIdentity": "another"}}
        await plane.client.update(LEASE, stolen)
        await plane.virtual.advance(5)
        with pytest.raises(CommandError, match="kube-system/kube-scheduler was not renewed"):
            await leading


async def test_component_in_a_shared_process_stands_by_after_losing_its_lease(tmp_path: Path) -> None:
    """Upstream's scheduler then ends its own process, but never the controllers."""
    acting: list[str] = []

    async def act() -> None:
        acting.append("began")
        try:
            await asyncio.Event().wait()
        finally:
            acting.append("ended")

    async with ControlPlane() as plane:
        options = ComponentOptions(data_dir=tmp_path, leader_elect=True)
        leading = asyncio.create_task(
            keep_leading(options, plane.client, plane.clock, LEASE_OF_SCHEDULER, act, Metrics())
        )
        await plane.virtual.settle()
        lease = await plane.client.get(LEASE, "kube-scheduler", "kube-system")
        await plane.client.update(LEASE, {**lease, "spec": {**lease["spec"], "holderIdentity": "another"}})
        await plane.virtual.advance(10)
        assert acting == ["began", "ended"]
        await plane.virtual.advance(20)
        assert acting == ["began", "ended", "began"]
        leading.cancel()
        await asyncio.gather(leading, return_exceptions=True)


async def test_single_instance_writes_no_lease(tmp_path: Path) -> None:
    async with ControlPlane() as plane:
        acted = asyncio.Event()

        async def act() -> None:
            acted.set()

        options = ComponentOptions(data_dir=tmp_path, leader_elect=False)
        await lead(options, plane.client, plane.clock, scheduler_lease("any"), act, Metrics())
        assert acted.is_set()
        assert not (await plane.client.list(LEASE)).items
