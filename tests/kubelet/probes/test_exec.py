"""Probes that run a command, and what people read of them."""

import pytest

from kajitori.api.kinds.core import EVENT
from kajitori.kubelet.runtime.interface import RuntimeDeadline, RuntimeFailure
from tools.harness.fakes.node import pod_object


@pytest.mark.parametrize(
    ("failure", "message"),
    [
        (RuntimeDeadline("too late"), 'Readiness probe failed: command timed out: "sleep 99" timed out after 1m30s'),
        (RuntimeFailure("no task"), "Readiness probe errored and resulted in unknown state: no task"),
    ],
)
async def test_event_explains_an_exec_probe_without_a_result(node, failure, message):
    async def exec_sync(container_id, command, timeout_s):
        raise failure

    node.runtime.exec_sync = exec_sync
    probe = {"exec": {"command": ["sleep", "99"]}, "timeoutSeconds": 90}
    await node.create(pod_object(containers=[{"name": "main", "image": "app:1", "readinessProbe": probe}]))
    await node.advance(15)
    assert "Unhealthy" in await node.reasons()
    events = (await node.client.list(EVENT, "default")).items
    assert {event["message"] for event in events if event["reason"] == "Unhealthy"} == {message}


@pytest.mark.parametrize("handler", ["tcpSocket", "httpGet"])
async def test_a_probe_of_an_undeclared_port_is_discarded(node, handler):
    container = {"name": "main", "image": "app:1", "livenessProbe": {handler: {"port": "http"}}}
    await node.create(pod_object(containers=[container]))
    await node.advance(120)
    assert "Killing" not in await node.reasons()
    events = (await node.client.list(EVENT, "default")).items
    (message,) = {event["message"] for event in events if event["reason"] == "Unhealthy"}
    assert message.startswith('Liveness probe errored and resulted in unknown state: strconv.Atoi: parsing "http"')
