"""`enableDebuggingHandlers: false` closes the endpoints that reach into containers."""

import asyncio
from pathlib import Path
from unittest.mock import Mock

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.kit.http_messages import Failure, Request
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig
from kajitori.kubelet.server.server import NodeServer


@pytest.mark.parametrize("path", ["/exec/a/b/c", "/portForward/a/b", "/containerLogs/a/b/c", "/debug/pprof/"])
def test_a_disabled_endpoint_is_not_allowed(path: str, tmp_path: Path) -> None:
    containerd = ContainerdConfig(root=tmp_path, state=tmp_path, cni_conf_dir=tmp_path)
    config = KubeletConfig(
        node_name="n", node_ips=("192.0.2.1",), root_dir=tmp_path, containerd=containerd, debugging_handlers=False
    )
    server = NodeServer(Mock(config=config), VirtualClock())
    with pytest.raises(Failure) as caught:
        asyncio.run(server._route(Request("GET", path, {}, ()), Mock(), Mock()))
    assert caught.value.status == 405
