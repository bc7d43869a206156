"""Plugins that installers chain to the node's configuration reach the runtime, and survive our own changes."""

import json
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from kajitori.network.podnet.cni import CONFLIST, conflist, write_conflist
from kajitori.network.podnet.cni_chain import CniChain, CniChainConfig
from tests.support.doubles import write_files

MESH = {"type": "mesh", "kubernetes": {"kubeconfig": "/etc/cni/net.d/token"}, "logs": ["/var/none/log", "/api"]}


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
            locate=lambda path: root / "node" / path.lstrip("/"),
        )
        self.chain, self.file = CniChain(self.config, AsyncMock(), self.reports.append), self.config.conf_dir / CONFLIST
        self.write_ours(1500)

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


async def test_the_machines_plugins_are_linked_but_replace_none_of_an_installer(node):
    (node.config.bin_dir / "bridge").symlink_to("moved")
    await node.chain.sync()
    assert {path.name: path.read_text() for path in node.config.bin_dir.iterdir()} == {
        "bridge": "ours",
        "loopback": "new",
    }


async def test_the_first_file_is_used_also_with_a_single_plugin(node):
    single = {"name": "multus", "type": "multus"}
    write_files(node.config.conf_dir, {"00-multus.conf": json.dumps(single), "0.kubeconfig": "", "99.conflist": ""})
    assert await node.published() == [single]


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
    assert "/etc/cni/net.d/05-broken.conflist" in report
