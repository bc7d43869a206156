"""How the denials on other nodes join a pod's own record."""

from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.errors import ServiceUnavailable
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.streams import network_failures
from kajitori.apiserver.streams.network_failures import join_records, read_failures

DIALED = {"host": "10.96.0.9", "port": 80, "count": 3, "ageSeconds": 2}
SENT = {**DIALED, "client": "10.244.0.2", "endpoint": "10.244.1.2", "endpointPort": 8080}
OWN = {"items": [], "sent": [SENT], "incomplete": [], "sinceSeconds": 30}


def join(**changes):
    denial = {"type": "Denied", "protocol": "TCP", "client": "10.244.0.2", "host": "10.244.1.2", "port": 8080}
    return join_records(OWN, [{"recorded": True, "incomplete": [], "items": [DIALED | denial | changes]}])["items"]


def test_a_denial_has_the_address_that_the_pod_used_and_not_the_endpoint():
    assert join() == [{"type": "Denied", "protocol": "TCP", **DIALED}]


def test_the_denials_of_an_earlier_pod_with_the_address_do_not_count():
    assert join(count=900) == join()
    assert join(ageSeconds=31) == join(port=9090) == []


def test_a_node_without_a_record_makes_it_incomplete():
    (reason,) = join_records(OWN, [{"recorded": False, "items": []}])["incomplete"]
    assert "not all nodes" in reason


@pytest.mark.parametrize("body", [b"Unauthorized", b'{"kind": "Status"}'])
async def test_a_kubelets_rejection_is_not_called_a_timeout(monkeypatch, body):
    async def stream():
        yield body

    monkeypatch.setattr(network_failures, "relay", AsyncMock(return_value=Response(401, b"", "", stream=stream())))
    pod = {"metadata": {"name": "web", "namespace": "default"}, "spec": {"nodeName": "a"}}
    with pytest.raises(ServiceUnavailable, match="node a responded with status 401"):
        await read_failures(pod, Mock(cached=lambda *_: {"metadata": {"name": "a"}}), Mock())
