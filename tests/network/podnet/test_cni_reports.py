"""What another pod network has left on a node is reported or removed, and nothing else is."""

from unittest.mock import Mock

from kajitori.api.kinds.core import NODE
from kajitori.api.meta import annotations_of
from kajitori.api.objects.other_networks import OTHER_NETWORK, ignored_files
from kajitori.network.kernel.links import Link
from kajitori.network.podnet import cni_reports
from kajitori.network.podnet.cni import plan_abandoned_bridges
from kajitori.network.podnet.vxlan import plan_rival_removal
from tests.support.doubles import running
from tools.harness.fakes.cluster import ControlPlane


async def test_files_are_reported_once_and_until_they_are_gone(tmp_path):
    warn = Mock()
    file = tmp_path / "10-flannel.conflist"
    async with ControlPlane() as plane:
        reports = cni_reports.OtherNetworkReports("n", plane.client, plane.clock, warn)
        async with running(reports.run()):
            for _ in range(2):
                reports.note_ignored([file])
                await plane.clock.advance(2)
            await plane.client.create(NODE, {"metadata": {"name": "n"}})
            await plane.clock.advance(60)
            assert ignored_files(await plane.client.get(NODE, "n")) == [str(file)]
            reports.note_ignored([])
            await plane.clock.advance(2)
            assert OTHER_NETWORK not in annotations_of(await plane.client.get(NODE, "n"))
    assert [call.args[0] for call in warn.call_args_list] == ["CNIConfigIgnored"]


def link(kind, *addresses, bridge=""):
    return Link(True, frozenset(addresses), bridge, False, kind=kind)


def test_only_an_empty_bridge_loses_our_gateways_address():
    links = dict.fromkeys(("cni-kajitori", "cni0", "used"), link("bridge", "10.244.0.1/24", "192.0.2.1/24"))
    links |= {"veth": link("veth", bridge="used"), "eth0": link("", "10.244.0.1/24")}
    assert plan_abandoned_bridges(links, ["10.244.0.0/24"]) == ["address delete 10.244.0.1/24 dev cni0"]


def test_only_a_tunnel_for_our_own_pod_range_gives_way_to_ours():
    rival = link("vxlan", "10.244.0.0/32")
    links = {"flannel.1": rival, "other": link("vxlan", "10.42.0.0/32"), "wg0": link("wireguard", "10.244.0.0/32")}
    assert plan_rival_removal(links, ["10.244.0.0/24"]) == ["link delete flannel.1"]
    assert plan_rival_removal(links | {"kajitori-vxlan": rival}, ["10.244.0.0/24"]) == []
