"""The scheduler's configuration file, from the command line to the scheduler."""

from dataclasses import replace
from pathlib import Path
from unittest import mock

import pytest

from kajitori.app.commands.options import UpOptions
from kajitori.app.commands.up import record_of
from kajitori.app.components.controllers import _with_shared_address
from kajitori.app.settings.scheduler import (
    configuration_of,
    document_of,
    leading_options,
    load_document,
    reaching,
    read_serving,
    whole_configuration,
    write_configuration,
)
from kajitori.client.kubeconfig import ClusterAccess, write_kubeconfig
from kajitori.cluster.component_options import ComponentOptions
from kajitori.cluster.credentials.access import access_of
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.host.processes import components_of
from kajitori.kit.errors import CommandError
from kajitori.scheduler.scheduler import NAME
from tests.support.command_line import kajitori

HEAD = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"
GREEN = """profiles:
- schedulerName: green
  plugins: {multiPoint: {disabled: [{name: ImageLocality}], enabled: [{name: NodeAffinity, weight: 5}]}}
"""


def read_configuration(path):
    return configuration_of(load_document(path))


def written(folder: Path, text: str) -> Path:
    path = folder / "scheduler.yaml"
    path.write_text(text)
    return path


def test_file_configures_profiles_and_plugins(tmp_path: Path) -> None:
    found = read_configuration(written(tmp_path, HEAD + GREEN))
    assert found.name == "green"
    usual = read_configuration(None)
    assert usual.name == NAME == read_configuration(written(tmp_path, HEAD)).name
    assert len(found.profiles["green"].scores) == len(usual.profiles[NAME].scores) - 1


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("kind: Pod", "kind: 'Pod': must be KubeSchedulerConfiguration"),
        (HEAD + "profile: []", "profile: unknown field"),
        (HEAD + "profiles: x", "profiles: must be a list"),
    ],
)
def test_error_is_one_line_and_names_the_file(tmp_path: Path, text: str, line: str) -> None:
    path = written(tmp_path, text)
    with pytest.raises(CommandError) as caught:
        read_configuration(path)
    assert str(caught.value).startswith(f"{path}: {line}")


def test_the_lease_is_upstreams_unless_the_file_names_another(tmp_path: Path) -> None:
    assert read_serving((), read_configuration(None))[1].name == "kube-scheduler"
    assert read_serving((), read_configuration(written(tmp_path, HEAD + GREEN)))[1].name == "green"
    elected = read_configuration(written(tmp_path, HEAD + "leaderElection: {leaderElect: false, resourceName: mine}"))
    assert read_serving((), elected)[1].name == "mine"
    port, lease = read_serving(("--secure-port=0", "--leader-elect-resource-name=other"), elected)
    assert (port.port, lease.name) == (0, "other")
    asked = ComponentOptions(data_dir=tmp_path)
    assert leading_options(asked, elected).leader_elect is False
    assert leading_options(replace(asked, leader_elect=True), elected).leader_elect is True


def test_kubeconfig_flag_overrides_the_file(tmp_path: Path) -> None:
    file = written(tmp_path, HEAD + "clientConnection: {kubeconfig: /k.conf}")
    asked = ComponentOptions(data_dir=tmp_path, scheduler_config=file)
    assert reaching(asked).kubeconfig == Path("/k.conf")
    assert reaching(replace(asked, kubeconfig=Path("/own.conf"))).kubeconfig == Path("/own.conf")


def test_the_commands_take_the_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = written(tmp_path, HEAD)

    for command, option in (
        ("up", "--scheduler-config"),
        ("controllers", "--scheduler-config"),
        ("scheduler", "--config"),
    ):
        fake = mock.Mock()
        assert kajitori(command, "--data-dir", tmp_path, option, path, fake=fake) == 0
        found = fake.mock_calls[0].args[-1]
        assert Path(found.given["scheduler_config"] if command == "up" else found.scheduler_config) == path


def test_only_the_scheduling_process_gets_the_configuration(tmp_path: Path) -> None:
    parts = {part.name: part.arguments for part in components_of(ClusterRecord(scheduler_config="/s.yaml"))}
    assert parts["controllers"] == ("controllers", "--scheduler-config", "/s.yaml")
    assert "--scheduler-config" not in parts["apiserver"]


def test_configuration_is_saved_until_it_is_reset() -> None:
    before = ClusterRecord(scheduler_config="/s.yaml")

    def after(given: str | None) -> str:
        return record_of(
            UpOptions(data_dir=Path("/d"), given={} if given is None else {"scheduler_config": given}), before
        ).scheduler_config

    assert after(None) == "/s.yaml"
    assert after("/other.yaml") == "/other.yaml"
    assert after("") == ""


UPSTREAMS = """apiVersion: kubescheduler.config.k8s.io/v1
clientConnection:
  acceptContentTypes: ""
  burst: 100
  contentType: application/vnd.kubernetes.protobuf
  kubeconfig: /etc/kubernetes/scheduler.conf
  qps: 50
enableContentionProfiling: true
enableProfiling: true
kind: KubeSchedulerConfiguration
leaderElection:
  leaderElect: true
  leaseDuration: 15s
  renewDeadline: 10s
  resourceLock: leases
  resourceName: kube-scheduler
  resourceNamespace: kube-system
  retryPeriod: 2s
parallelism: 16
percentageOfNodesToScore: 0
podInitialBackoffSeconds: 1
podMaxBackoffSeconds: 10
profiles:
- pluginConfig:
  - args:
      apiVersion: kubescheduler.config.k8s.io/v1
      kind: DefaultPreemptionArgs
      minCandidateNodesAbsolute: 100
      minCandidateNodesPercentage: 10
    name: DefaultPreemption
"""


def test_the_configuration_is_written_as_upstream_writes_it(tmp_path: Path) -> None:
    path, kubeconfig = tmp_path / "written.yaml", Path("/etc/kubernetes/scheduler.conf")
    options = ComponentOptions(data_dir=tmp_path, kubeconfig=kubeconfig, scheduler=(f"--write-config-to={path}",))
    assert write_configuration(options)
    assert path.read_text().startswith(UPSTREAMS)
    again = load_document(path)
    assert whole_configuration(options, again) == again.document()
    assert read_configuration(path).leader_election.elect is True
    assert not write_configuration(replace(options, scheduler=()))


def test_omitted_fields_have_upstreams_defaults(tmp_path: Path) -> None:
    text = """
leaderElection: {leaseDuration: 90s}
profiles:
- plugins: {multiPoint: {disabled: [{name: ImageLocality}], enabled: [{name: NodeAffinity, weight: 5}]}}
  pluginConfig:
  - {name: NodeResourcesFit, args: {scoringStrategy: {type: MostAllocated, resources: [{name: cpu}]}}}
"""
    found = whole_configuration(ComponentOptions(data_dir=tmp_path), load_document(written(tmp_path, HEAD + text)))
    assert found["leaderElection"]["leaseDuration"] == "1m30s"
    (profile,) = found["profiles"]
    everywhere = profile["plugins"]["multiPoint"]
    assert everywhere["disabled"] == [{"name": "ImageLocality", "weight": 0}]
    assert {"name": "NodeAffinity", "weight": 5} in everywhere["enabled"]
    assert len(everywhere["enabled"]) == 19
    arguments = {each["name"]: each["args"] for each in profile["pluginConfig"]}
    assert arguments["NodeResourcesFit"] == {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "NodeResourcesFitArgs",
        "scoringStrategy": {"type": "MostAllocated", "resources": [{"name": "cpu", "weight": 1}]},
    }
    assert arguments["DynamicResources"]["bindingTimeout"] == "10m0s"


def test_a_file_that_cannot_be_written_is_named(tmp_path: Path) -> None:
    with pytest.raises(CommandError, match=f"--write-config-to {tmp_path}: Is a directory: choose a writable file"):
        write_configuration(ComponentOptions(data_dir=tmp_path, scheduler=(f"--write-config-to={tmp_path}",)))


@pytest.mark.parametrize(
    ("address", "expected"),
    [
        ("https://10.0.0.9:6443", "https://10.0.0.9:6443"),
        ("10.0.0.9:6443", "https://10.0.0.9:6443"),
        ("http://127.0.0.1:8001", "http://127.0.0.1:8001"),
    ],
)
def test_the_address_of_the_master_overrides_the_kubeconfig(tmp_path: Path, address: str, expected: str) -> None:
    kubeconfig = tmp_path / "config"
    write_kubeconfig(kubeconfig, ClusterAccess(server="https://10.0.0.1:6443", certificate_authority=b"ca", token="t"))
    found = access_of(ComponentOptions(data_dir=tmp_path, kubeconfig=kubeconfig, master=address), "scheduler")
    assert (found.server, found.token) == (expected, "t")


def test_master_without_a_kubeconfig_is_anonymous(tmp_path: Path) -> None:
    options = ComponentOptions(data_dir=tmp_path, master="127.0.0.1:8001")
    assert access_of(options, "scheduler") == ClusterAccess(server="http://127.0.0.1:8001")
    with pytest.raises(CommandError, match="--master ftp://x: is not the address of an API server"):
        access_of(replace(options, master="ftp://x"), "scheduler")


@pytest.mark.parametrize("address", ["127.0.0.1", ""])
def test_the_scheduler_beside_the_controllers_listens_on_their_address(tmp_path, address):
    options = ComponentOptions(data_dir=tmp_path, controllers=("--secure-port=0", f"--bind-address={address}"))
    port, _ = read_serving(_with_shared_address(options).scheduler, configuration_of(document_of(options)))
    assert (port.address, port.port) == (address, 10259)
