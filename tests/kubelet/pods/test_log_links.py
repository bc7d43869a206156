"""Logs are where collectors look for them, and nothing of them is left behind."""

from dataclasses import replace
from pathlib import Path

import pytest

from kajitori.api.kinds.core import POD
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.pods.log_links import link_log, make_pod_logs, purge_logs, remove_log, settle_logs, views
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig
from kajitori.kubelet.runtime.interface import ContainerRecord, ContainerState, Mount
from tools.harness.fakes.node import fake_node, pod_object

WEB = {"metadata": {"name": "web", "namespace": "shop", "uid": "u-1"}}
RUN = ContainerRecord(id="c" * 64, sandbox_id="s", name="main", attempt=2, state=ContainerState.RUNNING)


@pytest.fixture
def config(tmp_path):
    containerd = ContainerdConfig(root=tmp_path, state=tmp_path, cni_conf_dir=tmp_path)
    return KubeletConfig(
        node_name="n",
        node_ips=("192.0.2.1",),
        root_dir=tmp_path / "kubelet",
        containerd=containerd,
        system_logs=tmp_path / "log",
    )


def written(config):
    """The log of a run, as the runtime writes it."""
    make_pod_logs(config, WEB)
    log = config.log_directory("shop", "web", "u-1") / "main" / "2.log"
    log.parent.mkdir(exist_ok=True)
    log.write_text("a line")
    link_log(config, WEB, RUN)
    return log


def test_logs_have_upstreams_names(config):
    written(config)
    assert (config.system_logs / "pods/shop_web_u-1/main/2.log").read_text() == "a line"
    link = config.system_logs / f"containers/web_shop_main-{'c' * 64}.log"
    assert link.read_text() == "a line"
    assert not link.readlink().is_absolute()


def test_long_names_are_truncated_to_the_file_name_limit(config):
    long = {"metadata": {"name": "w" * 250, "namespace": "shop", "uid": "u-1"}}
    link_log(config, long, RUN)
    (link,) = (config.system_logs / "containers").iterdir()
    assert len(link.name) == 255 and link.name.endswith("w_.log")


def test_log_is_deleted_with_its_container(config):
    log = written(config)
    log.with_name("2.log.20261219-000000.gz").touch()
    log.with_name("3.log").touch()
    remove_log(config, WEB, RUN)
    assert [file.name for file in log.parent.iterdir()] == ["3.log"]
    assert list((config.system_logs / "containers").iterdir()) == []


def test_a_purge_leaves_the_logs_of_others(config):
    written(config)
    other = config.system_logs / "pods" / "shop_web_u-2"
    other.mkdir()
    link_log(config, {"metadata": {**WEB["metadata"], "uid": "u-2"}}, replace(RUN, id="d" * 64))
    purge_logs(config.pod_logs_dir, config.system_logs)
    assert list((config.system_logs / "pods").iterdir()) == [other]
    assert [link.name[-8:] for link in (config.system_logs / "containers").iterdir()] == ["dddd.log"]
    assert list(config.pod_logs_dir.iterdir()) == []


def test_a_start_removes_only_the_logs_of_pods_that_are_gone(config):
    log = written(config)
    (config.pod_logs_dir / "shop_gone_u-9").mkdir()
    settle_logs(config, {"u-1"})
    assert log.read_text() == "a line"
    assert [entry.name for entry in config.pod_logs_dir.iterdir()] == ["shop_web_u-1"]


def test_a_collector_sees_the_logs_of_its_own_node(config, monkeypatch):
    monkeypatch.setattr("kajitori.kubelet.pods.log_links._make_folders", lambda *_: None)  # the host's are not ours

    def seen(path):
        return {m.container_path: m.host_path for m in views(config, [Mount("/host", path, True)])}

    own = str(config.system_logs)
    assert seen("/var/log") == {
        "/host": "/var/log",
        "/host/pods": f"{own}/pods",
        "/host/containers": f"{own}/containers",
    }
    assert seen("/")["/host/var/log/pods"] == f"{own}/pods"
    assert seen("/var/log/pods/x") == {"/host": f"{own}/pods/x"}
    assert seen("/var/lib") == {"/host": "/var/lib"}
    first = replace(config, system_logs=Path("/var/log"))
    assert views(first, [Mount("/host", "/var/log")]) == [Mount("/host", "/var/log")]


@pytest.mark.parametrize("path", ["", "log"])
def test_a_read_only_view_of_the_host_has_places_for_the_logs_of_its_own_node(config, tmp_path, monkeypatch, path):
    """The first pod of a second node mounts the host's root or its logs read-only, as node agents and log collectors
    do. Without these places the runtime could not start it, though its status soon says Running."""
    host = tmp_path / "host"
    monkeypatch.setattr("kajitori.kubelet.pods.log_links.SYSTEM_LOGS", host / "log")
    source = host / path
    for view in views(config, [Mount("/host", str(source), True)])[1:]:
        assert (source / Path(view.container_path).relative_to("/host")).is_dir()
        assert Path(view.host_path).is_dir()


async def test_the_agent_shows_logs_for_as_long_as_there_is_a_pod():
    async with fake_node() as node:
        await node.create(pod_object())
        system = node.config.system_logs
        assert len(list((system / "pods").iterdir())) == len(list((system / "containers").iterdir())) == 1
        await node.client.delete(POD, "web", "default")
        await node.settle()
        assert [*(system / "pods").iterdir(), *(system / "containers").iterdir()] == []
