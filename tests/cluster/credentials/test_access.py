"""How components and commands reach the API server."""

import json
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.errors import NotFound
from kajitori.client.http import HttpClient
from kajitori.client.interface import Disconnected
from kajitori.cluster.component_options import ComponentOptions
from kajitori.cluster.credentials import access
from kajitori.cluster.credentials.access import access_of, client_of
from kajitori.cluster.credentials.administrator import ask
from kajitori.cluster.credentials.identities import CONTROL_PLANE, DNS, PROXY, SCHEDULER
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.kit.clock import VirtualClock
from kajitori.kit.errors import CommandError
from tests.support.doubles import write_files


def write_kubeconfig(path, **cluster):
    document = {
        "clusters": [{"name": "c", "cluster": {"server": "https://127.0.0.1:6443", **cluster}}],
        "users": [{"name": "u", "user": {"token": path.stem}}],
        "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}],
        "current-context": "x",
    }
    write_files(path.parent, {path.name: json.dumps(document)})
    return path


@pytest.mark.parametrize(
    ("node", "fields", "has_socket"),
    [("", {"store": "etcd"}, True), ("node-1", {}, True), ("node-2", {}, False), ("node-1", {"store": "etcd"}, False)],
)
def test_only_components_beside_their_only_server_use_its_socket(tmp_path, node, fields, has_socket):
    write_record(layout := Layout(tmp_path), ClusterRecord(nodes=2, **fields))
    write_kubeconfig(layout.identity("own"))
    found = access_of(ComponentOptions(data_dir=tmp_path, node=node), "own")
    assert (found.token, found.socket) == ("own", str(tmp_path / "apiserver.sock") if has_socket else "")


@pytest.mark.parametrize(
    ("master", "cluster", "server"),
    [
        ("a:1", None, "http://a:1"),
        ("https://a", None, "https://a"),
        ("a:1", {}, "http://a:1"),
        ("a:1", {"insecure-skip-tls-verify": True}, "https://a:1"),
        ("", {}, "https://127.0.0.1:6443"),
    ],
)
def test_master_overrides_the_kubeconfig_as_upstream(tmp_path, master, cluster, server):
    path = None if cluster is None else write_kubeconfig(tmp_path / "own", **cluster)
    found = access_of(ComponentOptions(data_dir=tmp_path, master=master, kubeconfig=path), "other")
    assert (found.server, found.socket) == (server, "")


@pytest.mark.parametrize(
    ("master", "reason"), [("ftp://a", "--master"), ("https://", "--master"), ("", "own.kubeconfig")]
)
def test_an_unusable_address_or_identity_is_named(tmp_path, master, reason):
    with pytest.raises(CommandError, match=reason):
        access_of(ComponentOptions(data_dir=tmp_path, master=master), "own")


@pytest.mark.parametrize(
    ("identity", "agent", "is_busy"),
    [
        (CONTROL_PLANE, "kube-controller-manager", True),
        (SCHEDULER, "kube-scheduler", True),
        (PROXY, "kube-proxy", False),
        ("node-1", "kubelet", False),
        (DNS, f"kajitori-{DNS}", False),
    ],
)
def test_a_component_writes_under_upstreams_name(tmp_path, monkeypatch, identity, agent, is_busy):
    monkeypatch.setattr(access, "DirectClient", made := Mock())
    write_kubeconfig(Layout(tmp_path).identity(identity))
    client_of(ComponentOptions(data_dir=tmp_path), identity, VirtualClock(), acts=identity == CONTROL_PLANE)
    found, _, user_agent, settings = made.call_args.args
    assert (found.token, user_agent.split("/")[0]) == (identity, agent)
    assert (settings.connections, settings.spare_connections) == ((64, 16) if is_busy else (8, 2))
    assert made.call_args.kwargs == {"acts": identity == CONTROL_PLANE, "batches": is_busy}


def test_commands_get_every_failure_but_not_found_as_a_command_error(tmp_path):
    with pytest.raises(CommandError, match="kubeconfig"):
        ask(layout := Layout(tmp_path), AsyncMock())
    write_kubeconfig(layout.kubeconfig)
    assert ask(layout, AsyncMock(side_effect=type)) is HttpClient
    for error, raised in ((NotFound("why"), NotFound), (Disconnected("why"), CommandError)):
        with pytest.raises(raised, match="why"):
            ask(layout, AsyncMock(side_effect=error))
