"""A machine keeps only the credentials of its present role."""

import shutil
from types import SimpleNamespace
from unittest.mock import ANY, AsyncMock

import pytest

from kajitori.api.errors import Unauthorized
from kajitori.api.yaml_documents import load_yaml
from kajitori.apiserver.authn.pki_files import read_pair
from kajitori.client.interface import Disconnected
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.cluster.certificates import node_renewal
from kajitori.cluster.certificates.machine_identity import Identity
from kajitori.cluster.certificates.node_renewal import renew_node
from kajitori.cluster.credentials.prepare import prepare
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.errors import CommandError
from tests.support.doubles import stub, write_files

NOW_S = 1.8e9
WORKER = ClusterRecord(nodes=1, joined_as="w", control_plane=False)


def test_an_interrupted_promotion_leaves_no_key_of_the_cluster(tmp_path):
    layout = Layout(tmp_path)
    write_files(layout.pki, dict.fromkeys(("ca.key", "ca-next.key", "sa-before.key", "ca.crt"), ""))
    with pytest.raises(CommandError, match="not in a cluster"):
        prepare(layout, WORKER, NOW_S)
    assert [each.name for each in layout.pki.iterdir()] == ["ca.crt"]


def test_a_named_clusters_kubeconfig_has_one_context_with_its_name(tmp_path, monkeypatch):
    layout = Layout(tmp_path)
    monkeypatch.setattr("kajitori.cluster.credentials.prepare.cluster_name", {tmp_path: "dev"}.get)
    prepare(layout, ClusterRecord(nodes=0), NOW_S)
    found = load_yaml(layout.kubeconfig.read_bytes())
    assert [(each["name"], each["context"]["cluster"], each["context"]["user"]) for each in found["contexts"]] == [
        ("dev", "dev", "dev"),
    ]
    assert found["current-context"] == "dev" and not layout.kubeconfig.stat().st_mode & 0o077


@pytest.mark.parametrize(
    ("error", "fix"),
    [(Unauthorized("a"), "no longer accepts.*token create"), (Disconnected("away"), "cannot request.*away")],
)
async def test_a_failed_renewal_says_whether_to_join_again(tmp_path, monkeypatch, error, fix):
    layout, clock = Layout(tmp_path), SimpleNamespace(now=lambda: NOW_S)
    prepare(layout, ClusterRecord(nodes=0), NOW_S)
    with pytest.raises(CommandError, match="of w are missing"):
        await renew_node(layout, WORKER, clock)
    stub(monkeypatch, node_renewal, "read_pair", pair := read_pair(layout.pki / "ca"))
    with pytest.raises(CommandError, match=str(layout.identity("w"))):
        await renew_node(layout, WORKER, clock)
    shutil.copy(layout.kubeconfig, layout.identity("w"))
    connect, renew = (
        stub(monkeypatch, node_renewal, "DirectClient", client := AsyncMock()),
        stub(monkeypatch, node_renewal, "renew_identity", effect=error),
    )
    with pytest.raises(CommandError, match=fix):
        await renew_node(layout, WORKER, clock)
    connect.assert_called_once_with(read_kubeconfig(layout.identity("w")), clock)
    renew.assert_called_once_with(client, layout, WORKER, Identity(pair.certificate, pair, pair, ANY), clock)
    client.close.assert_awaited_once()
