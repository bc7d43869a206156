"""Plugins that installers chain to the node's configuration reach the runtime, and survive our own changes."""

import json
import shutil
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.network.podnet.cni import CONFLIST, conflist, write_conflist
from kajitori.network.podnet.cni_chain import CniChain, CniChainConfig
from kajitori.network.podnet.cni_plugins import provide_plugins
from tests.support.doubles import write_files

MESH = {"type": "mesh", "kubernetes": {"kubeconfig": "/etc/cni/net.d/token"}, "logs": ["/var/none/log", "/api"]}
OURS = conflist(["10.244.0.0/24"], Path("/var/ipam"), 1500)
FLANNEL = {"name": "cbr0", "plugins": [{"type": "flannel", "delegate": {"hairpinMode": True}}, {"type": "portmap"}]}


def multus(**settings):
    return {"name": "multus", "type": "multus", **settings}


class Node:
    def __init__(self, root):
        write_files(
            root, {"installed/bridge": "ours", "installed/loopback": "ours", "node/opt/cni/bin/loopback": "new"}
        )
        self.root, self.reports = root, []
        self.config = CniChainConfig(
            conf_dir=root / "node/etc/cni/net.d",
            bin_dir=root / "node/opt/cni/bin",
            runtime_conf_dir=root / "runtime",
            installed=root / "installed",
            run_dir=root / "node/run",
            locate=lambda path: root / "node" / path.lstrip("/"),
        )
        self.chain, self.file = (
            CniChain(self.config, AsyncMock(), self.reports.append, self.note),
            self.config.conf_dir / CONFLIST,
        )
        self.write_ours(1500)

    def note(self, ignored):
        self.ignored = [path.name for path in ignored]

    def write_ours(self, mtu):
        return write_conflist(self.config.conf_dir, conflist(["10.244.0.0/24"], Path("/var/ipam"), mtu))

    def install(self, plugin):
        document = json.loads(self.file.read_text())
        self.file.write_text(json.dumps(document | {"plugins": [*document["plugins"], plugin]}))

    async def published(self):
        await self.chain.sync()
        return json.loads((self.config.runtime_conf_dir / CONFLIST).read_text())["plugins"]


@pytest.fixture
def node(tmp_path):
    return Node(tmp_path)


async def test_a_chained_plugin_gets_the_nodes_paths_and_stays_when_our_settings_change(node):
    (node.root / "node/var").mkdir()
    node.install(MESH)
    assert not node.write_ours(1500) and node.write_ours(1400)
    bridge, _, mesh = await node.published()
    assert (bridge["mtu"], bridge["ipam"]["dataDir"]) == (1400, "/var/ipam")
    assert mesh == MESH | {"kubernetes": {"kubeconfig": str(node.config.conf_dir / "token")}}
    assert json.loads(node.file.read_text())["plugins"][2] == MESH


async def test_a_path_in_run_is_translated_before_its_agent_has_started(node):
    node.install({"type": "mesh", "socket": "/run/mesh/agent.sock"})
    assert (await node.published())[2]["socket"] == str(node.root / "node/run/mesh/agent.sock")


async def test_an_installers_settings_for_our_own_plugins_stay(node):
    bridge, portmap = OURS["plugins"]
    bridge = bridge | {"promiscMode": True, "ipam": bridge["ipam"] | {"routes": [{"dst": "192.0.2.0/24"}]}}
    others = [{"type": "tuning"}, portmap | {"snat": False}, {"type": "bandwidth", "ingressRate": 1000}]
    node.file.write_text(json.dumps(OURS | {"disableCheck": True, "plugins": [bridge, *others]}))
    assert not node.write_ours(1500) and node.write_ours(1400)
    assert await node.published() == [bridge | {"mtu": 1400}, *others]


async def test_our_file_is_restored_if_another_network_overwrites_it(node):
    await node.chain.sync()
    node.file.write_text(json.dumps(FLANNEL))
    assert await node.published() == OURS["plugins"]
    assert node.write_ours(1500) and json.loads(node.file.read_text()) == OURS


async def test_the_machines_plugins_are_copied_and_upgraded_but_replace_none_of_an_installer(node):
    installed, programs = node.config.installed, node.config.bin_dir
    write_files(installed, {"portmap": "ours"})
    (installed / "bridge").chmod(0o755)
    (programs / "bridge").symlink_to("moved")
    await provide_plugins(installed, programs)
    assert (programs / "bridge").lstat().st_mode == 0o100755
    (programs / "portmap").write_text("replaced")
    assert (installed / "portmap").read_text() == "ours"
    write_files(installed, dict.fromkeys(("bridge", "loopback", "portmap"), "upgrade"))
    await provide_plugins(installed, programs)
    assert [path.read_text() for path in sorted(programs.glob("[!.]*"))] == ["upgrade", "new", "replaced"]


async def test_the_runtime_has_its_plugins_also_on_a_full_disk(node, monkeypatch, caplog):
    monkeypatch.setattr(shutil, "copy2", Mock(side_effect=OSError("no space")))
    await provide_plugins(node.config.installed, node.config.bin_dir)
    assert [path.read_text() for path in sorted(node.config.bin_dir.iterdir())] == ["ours", "new"]
    assert "no space" in caplog.text


@pytest.mark.parametrize(
    "single",
    [multus(delegates=[OURS, FLANNEL]), multus(clusterNetwork="kajitori"), multus(clusterNetwork=f"/host/{CONFLIST}")],
)
async def test_an_earlier_file_that_delegates_to_our_network_is_used(node, single):
    (node.root / "node/var").mkdir()
    write_files(node.config.conf_dir, {"00-multus.conf": json.dumps(single), "0.kubeconfig": "", "99.conflist": ""})
    assert await node.published() == [single]
    assert node.ignored == node.reports == []


async def test_a_copy_of_our_chain_shares_our_addresses_and_follows_our_settings(node):
    copy = OURS | {"name": "mesh", "plugins": [*OURS["plugins"], {"type": "mesh"}]}
    write_files(node.config.conf_dir, {"02-mesh.conflist": json.dumps(copy)})
    node.write_ours(1400)
    bridge, _, mesh = await node.published()
    assert (bridge["mtu"], mesh) == (1400, {"type": "mesh"})
    assert json.loads((node.config.runtime_conf_dir / CONFLIST).read_text())["name"] == "kajitori"


@pytest.mark.parametrize(
    "single",
    [
        {"name": "kajitori", "type": "bridge", "bridge": "cni0"},
        multus(delegates=[]),
        multus(delegates=[FLANNEL, OURS]),
        multus(delegates=[OURS], clusterNetwork="cbr0"),
        multus(clusterNetwork="/host/etc/cni/net.d/10-flannel.conflist"),
    ],
)
async def test_another_network_is_ignored_wherever_its_file_sorts(node, single):
    files = {"00.conf": single, "10-flannel.conflist": FLANNEL, "10-weave.conflist": FLANNEL}
    write_files(node.config.conf_dir, {name: json.dumps(each) for name, each in files.items()})
    assert await node.published() == OURS["plugins"]
    assert (node.ignored, node.reports) == (list(files), [])


async def test_the_runtimes_file_is_private_even_if_an_earlier_version_left_it_open(node):
    await node.chain.sync()
    (published := node.config.runtime_conf_dir / CONFLIST).chmod(0o644)
    await node.chain.sync()
    assert published.stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize(
    "text",
    ["", "[]", '{"name": "n", "plugins": [{}]}', '{"plugins": [{"type": "t"}]}', "[" * 9999, " " * (1 << 20) + "{}"],
    ids=range(6),
)
async def test_an_invalid_file_is_reported_once_and_the_last_valid_one_stays(node, text):
    node.install(MESH)
    before = await node.published()
    (node.config.conf_dir / "05-broken.conflist").write_text(text)
    assert await node.published() == await node.published() == before
    (report,) = node.reports
    assert str(node.config.conf_dir / "05-broken.conflist") in report
