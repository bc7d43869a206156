import json
from pathlib import Path

from kajitori.network.podnet.cni import CONFLIST, conflist, gateways_of, plan_pod_bridge, write_conflist


def test_the_conflist_gives_addresses_of_the_nodes_range_with_hairpin_and_port_mappings(tmp_path: Path) -> None:
    bridge, portmap = conflist(["10.244.3.0/24"], tmp_path, 1450)["plugins"]
    assert bridge["ipam"] == {
        "type": "host-local",
        "ranges": [[{"subnet": "10.244.3.0/24"}]],
        "dataDir": str(tmp_path),
    }
    assert (bridge["hairpinMode"], bridge["mtu"], bridge["ipMasq"]) == (True, 1450, False)
    assert portmap["capabilities"] == {"portMappings": True}


def test_pods_are_held_to_their_bandwidth_where_the_plugin_is_there(tmp_path: Path) -> None:
    *_, last = conflist(["10.244.3.0/24"], tmp_path, 1450, shapes=True)["plugins"]
    assert last == {"type": "bandwidth", "capabilities": {"bandwidth": True}}


def test_file_is_replaced_only_on_change_and_leaves_no_temporary_file(tmp_path: Path) -> None:
    first, second = conflist(["10.244.0.0/24"], tmp_path, 1500), conflist(["10.244.1.0/24"], tmp_path, 1500)
    assert write_conflist(tmp_path / "net.d", first)
    assert not write_conflist(tmp_path / "net.d", first)
    assert write_conflist(tmp_path / "net.d", second)
    (tmp_path / "net.d" / CONFLIST).write_text("[1]")
    assert write_conflist(tmp_path / "net.d", second)
    assert (tmp_path / "net.d" / CONFLIST).stat().st_mode & 0o777 == 0o600
    assert [path.name for path in (tmp_path / "net.d").iterdir()] == [CONFLIST]
    assert json.loads((tmp_path / "net.d" / CONFLIST).read_text()) == second


def test_the_pod_bridge_translates_bridged_traffic_and_drops_addresses_of_an_earlier_range() -> None:
    commands = plan_pod_bridge({"cni-kajitori": frozenset({"10.244.7.1/24"})}, ["10.244.1.0/24"], 1500)
    assert commands == [
        "address delete 10.244.7.1/24 dev cni-kajitori",
        "address add 10.244.1.1/24 dev cni-kajitori",
        "link set cni-kajitori type bridge nf_call_iptables 1",
        "link set cni-kajitori type bridge nf_call_ip6tables 1",
        "link set cni-kajitori up",
    ]


def test_a_list_names_its_cni_version_and_the_gateway_is_host_locals_default() -> None:
    assert conflist(["10.244.1.0/24"], Path("/ipam"), 1500)["cniVersion"] == "0.4.0"
    assert gateways_of(["10.244.1.0/24", "fd00::/64"]) == {"10.244.1.1": "10.244.1.1/24", "fd00::1": "fd00::1/64"}
