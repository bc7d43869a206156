"""What a scan concludes from a pod's network log. tests/e2e/test_network_log.py has real records."""

import json

import pytest

from kajitori.api.kinds import core
from kajitori.why.scan import scan
from kajitori.why.view import View
from tests.support.cluster.own_namespace import obj
from tests.support.why import grant
from tests.why.test_urls import server, service


@pytest.fixture
def scanned(cluster, monkeypatch):
    """Scans while the pod `client` has one failure at the Service `web`, and returns the findings and notes as text."""

    async def is_real(*_):
        return True

    async def run(kind, *objects, client=cluster.client, namespace="default", caller=None, **fields):
        await cluster.apply([server("web"), caller or server("client"), server("friend"), *objects])
        (made,) = await cluster.apply([service("web", 8080, namespace=namespace)])
        await cluster.advance(2)
        item = {"type": kind, "host": made["spec"]["clusterIP"], "port": 80, "protocol": "TCP", "count": 41}
        record = {
            "recorded": True,
            "sinceSeconds": 9,
            "incomplete": ["a reason"],
            "items": [item | {"ageSeconds": 2} | fields],
        }
        raw = client.raw

        async def respond(method, path, *rest, **named):
            if path == f"{core.POD.path('default', 'client', 'log')}/network":
                return 200, {}, json.dumps(record).encode()
            return await raw(method, path, *rest, **named)

        monkeypatch.setattr(client, "raw", respond)
        found = (await scan(View(client, cluster.clock), "default")).document()
        return str(found["findings"]), str(found["notes"])

    monkeypatch.setattr("kajitori.why.facts.network_log._may_record", is_real)
    return run


def policy(client, port):
    rule = {"from": [{"podSelector": {"matchLabels": {"app": client}}}], "ports": [{"port": port}]}
    spec = {"podSelector": {"matchLabels": {"app": "web"}}, "ingress": [rule]}
    return obj("NetworkPolicy", "web", "networking.k8s.io/v1", spec=spec)


@pytest.mark.parametrize(
    ("client", "port", "value"), [("client", 808, "only port 808"), ("cleint", 8080, "app=cleint")]
)
async def test_a_mistake_in_a_policy_is_named_with_the_record(scanned, client, port, value):
    findings, notes = await scanned("Denied", policy(client, port))
    assert value in findings
    assert "client -> web:80: 41 packets denied, the last 2 s ago" in findings
    assert "the network log of client is incomplete: a reason" in notes


@pytest.mark.parametrize(("kind", "allowed"), [("Denied", "friend"), ("Denied", "client"), ("Unserved", "client")])
async def test_an_intended_denial_or_an_ended_failure_is_a_note(scanned, kind, allowed):
    findings, notes = await scanned(kind, policy(allowed, 8080))
    assert findings == "[]"
    assert "client -> web:80: 41" in notes


async def test_a_single_lookup_of_an_unconfigured_name_is_no_finding(scanned):
    findings, _ = await scanned("Unresolved", host="wbe", port=0, protocol="DNS", count=1)
    assert findings == "[]"


async def test_a_service_that_the_user_may_not_list_is_not_named(cluster, scanned):
    objects = [obj("Namespace", "hidden"), *grant("ann", ["get", "list"], "*", "default")]
    findings, notes = await scanned("Denied", *objects, client=cluster.client_of("ann"), namespace="hidden")
    assert "client -> 10." in notes
    assert "hidden" not in findings + notes


@pytest.mark.parametrize(("count", "later_s", "is_found"), [(1, 0, False), (3, 0, True), (1, 60, True)])
async def test_a_single_lookup_at_the_start_of_a_healthy_pod_is_no_finding(cluster, scanned, count, later_s, is_found):
    client = server("client")
    client["spec"]["containers"][0]["env"] = [{"name": "TRACE_ADDR", "value": "jaeger:4317"}]
    await cluster.apply([client])
    await cluster.advance(later_s)
    findings, _ = await scanned("Unresolved", host="jaeger", port=0, protocol="DNS", count=count, caller=client)
    assert ("cannot resolve jaeger" in findings) == is_found
