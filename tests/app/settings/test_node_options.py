"""The options of `up` for nodes and registries."""

from pathlib import Path

import pytest

from kajitori.api.patch import merge
from kajitori.app.commands import up as up_steps
from kajitori.app.commands.options import UpOptions
from kajitori.app.commands.preflight import check_settings
from kajitori.app.settings import node_options
from kajitori.cli.commands.lifecycle import up
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.node_options import taints_of
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.controllers.nodes.roles import options_patch
from kajitori.kit.errors import CommandError


@pytest.mark.parametrize(
    ("field", "value", "message"),
    [
        ("node_name", "../a", "lowercase letters"),
        ("node_name", "admin", "has this name"),
        ("node_name", "node-2", "has this name"),
        ("node_label", "zone", "KEY=VALUE"),
        ("node_label", "zone=a b", "Invalid value"),
        ("node_label", "zone=a@other", "no node other"),
        ("node_taint", "gpu:Never", "NoSchedule"),
        ("mount", "/usr:relative", "absolute path"),
        ("mount", "/kajitori-missing:/a", "does not exist"),
        ("mount", "/usr:/var/local-path-provisioner:ro", "make it writable"),
        ("mount", "/usr:/a:ro,/usr:/a/missing", "create /usr/missing"),
        ("publish", "70000:80", "up to 65535"),
        ("publish", "1.2:80:80", "IPv4 or IPv6"),
        ("host_port", "53/udp", "TCP port"),
        ("registry_mirror", "a.test=https://ann:secret@b.test", r"https://\.\.\.@b.test: must be REGISTRY=URL"),
        ("insecure_registry", "../a", "HOST:PORT"),
        ("registry_ca", f"a.test={__file__}", "PEM certificates"),
        ("apiserver", "--runtime-config=apps/v1=false", "controllers need apps/v1"),
    ],
)
def test_invalid_values_are_rejected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, field: str, value: str, message: str
) -> None:
    monkeypatch.setattr(node_options, "this_sandbox", lambda: True)
    with pytest.raises(CommandError, match=message):
        check_settings(Layout(tmp_path), ClusterRecord(**{field: tuple(value.split(","))}))


def test_the_hosts_own_cluster_has_no_mounts() -> None:
    with pytest.raises(CommandError, match="--mount is for named"):
        node_options.check_node_options(None, ClusterRecord(mount=("/usr:/a",)))


@pytest.mark.parametrize(
    ("in_sandbox", "before", "given", "shows_host"),
    [
        (True, None, {}, False),
        (True, None, {"host_files": True}, True),
        (True, ClusterRecord(nodes=0), {"nodes": 1}, False),
        (True, ClusterRecord(), {}, True),
        (True, ClusterRecord(host_files=False), {}, False),
        (False, None, {}, True),
        (False, ClusterRecord(host_files=False), {}, True),
    ],
)
def test_only_new_nodes_in_a_sandbox_lose_the_hosts_files(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, in_sandbox: bool, before, given: dict, shows_host: bool
) -> None:
    monkeypatch.setattr(up_steps, "this_sandbox", lambda: in_sandbox)
    monkeypatch.setattr(up_steps, "at_present_address", lambda _, record: record)
    record = up_steps.wanted_record(Layout(tmp_path), before, UpOptions(data_dir=tmp_path, given=given))
    assert record.host_files is shows_host


@pytest.mark.parametrize(
    ("text", "message"), [("192.168.1.5/24", "has host bits set"), ("lan", "write a range"), ("fe80::%a/64", "omit")]
)
def test_an_invalid_trusted_network_is_rejected(tmp_path: Path, text: str, message: str) -> None:
    with pytest.raises(CommandError, match=message):
        check_settings(Layout(tmp_path), ClusterRecord(trusted_network=("10.0.0.0/8", text)))


def test_a_node_keeps_its_name() -> None:
    with pytest.raises(CommandError, match="node-1 cannot be renamed"):
        node_options.check_node_options(ClusterRecord(), ClusterRecord(node_name=("main",)))


def test_changed_options_replace_only_their_own_labels_and_taints() -> None:
    other, own = {"key": "other", "effect": "NoSchedule"}, taints_of(["gpu=a:NoSchedule@n", "b:NoExecute@m"], "n")
    node = {"metadata": {"resourceVersion": "1", "labels": {"other": "1"}}, "spec": {"taints": [other, *own]}}
    node = merge.apply(node, options_patch(node, {"zone": "a"}, own))
    assert node["spec"]["taints"] == [other, {"key": "gpu", "value": "a", "effect": "NoSchedule"}]
    assert options_patch(node | {"spec": {}}, {"zone": "a"}, own) is None
    node = merge.apply(node, options_patch(node, {"rack": "b"}, ()))
    assert (node["metadata"]["labels"], node["spec"]["taints"]) == ({"other": "1", "rack": "b"}, [other])


def test_paths_in_a_configuration_file_start_from_its_directory(tmp_path: Path) -> None:
    (file := tmp_path / "up.yaml").write_text("mount: ['site:/srv:ro@a']\nregistry-ca: {'a.test:5000': ca.crt}")
    found = up.make_context("up", ["--config", str(file)]).params
    assert found["mount"] == (f"{tmp_path}/site:/srv:ro@a",)
    assert found["registry_ca"] == (f"a.test:5000={tmp_path}/ca.crt",)
