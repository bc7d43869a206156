"""A hostPath volume of /proc shows the node's namespaces. This process stands for the pod's shim."""

import os
import subprocess
from unittest.mock import Mock

import pytest

from kajitori.kubelet.pods.process_one import with_node_namespaces
from kajitori.kubelet.runtime.containerd_config import tasks_directory
from kajitori.kubelet.runtime.interface import Mount
from tests.support.doubles import write_files

PROC = Mount("/host", "/proc", True)


@pytest.fixture
def config(tmp_path):
    config = Mock(node_of_init="node-1", containerd=Mock(run_state=tmp_path))
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as sandbox:
        write_files(tasks_directory(config.containerd), {"pod/init.pid": str(sandbox.pid)})
        yield config


def test_the_shim_stands_for_process_1(config):
    shim = f"/proc/{os.getpid()}"
    assert with_node_namespaces(config, "pod", [PROC, Mount("/ns", "/proc/1/ns")]) == (
        PROC,
        Mount("/host/1/ns", f"{shim}/ns", True),
        Mount("/host/1/net", f"{shim}/net", True),
        Mount("/ns", f"{shim}/ns"),
    )


@pytest.mark.parametrize(
    "mount",
    [
        Mount("/host", "/proc", False, "Bidirectional"),
        Mount("/proc", "/proc"),
        Mount("/a", "/proc/sys"),
        Mount("/a", "/"),
    ],
)
def test_other_mounts_do_not_change(config, mount):
    assert with_node_namespaces(config, "pod", [mount, PROC])[:2] == (mount, PROC)


def test_nothing_changes_without_a_shim_or_on_the_first_node(config):
    assert with_node_namespaces(config, "other", [PROC]) == (PROC,)
    config.node_of_init = ""
    assert with_node_namespaces(config, "pod", [PROC]) == (PROC,)
