"""The kubelet's API and its health port parse a request before they look at its credentials or its path."""

import asyncio
from unittest.mock import Mock

import pytest

from kajitori.kit.clock import SystemClock
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig
from kajitori.kubelet.server.server import NodeServer
from tests.support.malformed_http import MALFORMED_HEADS, status_for


@pytest.mark.parametrize("port", ["_connection", "_health_connection"])
async def test_a_malformed_head_is_rejected(port, tmp_path):
    containerd = ContainerdConfig(root=tmp_path, state=tmp_path, cni_conf_dir=tmp_path)
    config = KubeletConfig(node_name="n", node_ips=("192.0.2.1",), root_dir=tmp_path, containerd=containerd)

    serve = getattr(NodeServer(Mock(config=config), SystemClock()), port)
    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        number = server.sockets[0].getsockname()[1]
        result = {name: await status_for(number, head) for name, head in MALFORMED_HEADS.items()}
    assert result == dict.fromkeys(MALFORMED_HEADS, 400)
