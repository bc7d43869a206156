"""Scans: grouping, false alarms, missing permissions, the journal, and untrusted text."""

import asyncio
import json
import subprocess
from pathlib import Path

import pytest

from kajitori.api.kinds import apps, discovery
from kajitori.testing.simulated import simulated_cluster
from kajitori.why import reference
from kajitori.why.facts.sockets import parse_sockets
from kajitori.why.objects import explain
from kajitori.why.repairs import command_line, create
from kajitori.why.scan import scan
from kajitori.why.text import render, render_scan
from kajitori.why.traffic import follow_connection, follow_url
from kajitori.why.view import View
from tests.support.why import grant
from tests.why.catalogue.manifests import DATABASES, PORT, WEB, app, behave, doc, ingress, service

pytestmark = pytest.mark.sweep

ROOT = Path(__file__).parents[2]
NEEDS_SECRET = "envFrom: [{secretRef: {name: database}}]"


def view_of(cluster, user=""):
    return View(cluster.client_of(user) if user else cluster.client, cluster.clock)


async def test_pods_that_lack_one_secret_are_one_finding(cluster):
    await cluster.apply(
        [app(NEEDS_SECRET, spec="replicas: 7"), app(NEEDS_SECRET, spec="replicas: 3", name="worker"), service()]
    )
    await cluster.advance(700)
    (finding,) = (await scan(view_of(cluster))).document()["findings"]
    assert (finding["check"], finding["parameters"]["name"], finding["pods"]) == ("missing-reference", "database", 10)
    assert sorted(finding["affected"]) == ["Deployment default/web", "Deployment default/worker", "Service default/web"]


async def test_the_examples_a_rollout_and_a_finished_job_are_no_findings(cluster):
    slow = behave("image: 'web:2', startsAfter: 10s, readyAfter: 20s")
    await cluster.apply([slow, app(PORT, spec="replicas: 4"), service(), app(kind="Job", name="once")])
    await cluster.apply([app(kind="CronJob", name="often", spec="schedule: '* * * * *'"), doc("Namespace", "notes")])
    await cluster.apply(ROOT / "examples/hello/app.yaml")
    await cluster.advance(5)
    await cluster.apply(
        app(f"{PORT}, image: 'web:2', readinessProbe: {{tcpSocket: {{port: http}}}}", spec="replicas: 4")
    )
    states = set()
    for _ in range(20):
        await cluster.advance(7)
        found = await scan(view_of(cluster))
        assert found.ok, render_scan(found)
        states.add((await explain(cluster.client, "deploy", "web", "default", cluster.clock)).state)
    assert states == {"progressing", "healthy"}


async def test_only_the_built_in_services_may_lack_both_a_selector_and_endpoints(cluster):
    await cluster.apply(doc("Service", "own", "spec: {ports: [{port: 80}]}"))
    await cluster.client.delete_collection(discovery.ENDPOINT_SLICE, "default")
    assert [each.cause.root.name for each in (await scan(view_of(cluster))).findings] == ["own"]


async def test_a_denied_read_is_unknown_and_never_healthy(cluster):
    await cluster.apply(
        [WEB, service(), *grant("ann", ["get", "list"], "deployments"), *grant("ann", ["get", "list"], "services")]
    )
    await cluster.advance(5)
    for kind in ("deployment", "service"):
        found = await explain(cluster.client_of("ann"), kind, "web", "default", cluster.clock)
        assert (found.ok, found.state) == (False, "unknown")
        assert "this needs the permission to list" in render(found)
    everything = await scan(view_of(cluster, "ann"), "default")
    assert (everything.ok, everything.state, everything.findings) == (False, "unknown", [])


async def test_every_working_form_of_an_address_reaches_the_pod(cluster):
    _, created, *_ = await cluster.apply(
        [WEB, service(spec="type: NodePort"), ingress(), app(kind="Pod", name="client")]
    )
    await cluster.advance(5)
    spec = created["spec"]
    for host in (
        "web",
        "web.default",
        "web.default.svc",
        spec["clusterIP"],
        f"localhost:{spec['ports'][0]['nodePort']}",
        "shop.test",
    ):
        chain = await follow_url(view_of(cluster), f"http://{host}/", "default")
        assert chain.ok and not chain.causes, chain.text()
    await cluster.apply(
        [ingress(spec="tls: [{secretName: absent}]"), doc("NetworkPolicy", "deny", "spec: {podSelector: {}}")]
    )
    assert (
        await follow_url(view_of(cluster), "https://shop.test/", "default")
    ).summary == "fails at Secret default/absent"
    for target in (("default", "web"), ("svc", "web"), ("default", "web.default.svc")):
        chain = await follow_connection(view_of(cluster), ("default", "client"), target, "80", "TCP")
        assert chain.summary == "fails at NetworkPolicy default/deny"


async def test_a_custom_resource_is_explained_by_its_children_whatever_its_status(cluster):
    await cluster.apply(DATABASES)
    await cluster.advance(1)
    (owner,) = await cluster.apply(doc("Database", "main", "status: {conditions: [7, {type: 1}], phase: []}"))
    child = app(NEEDS_SECRET)
    child["metadata"]["ownerReferences"] = [
        {"apiVersion": "example.com/v1", "kind": "Database", "name": "main", "uid": owner["metadata"]["uid"]}
    ]
    await cluster.apply(child)
    await cluster.advance(5)
    found = await explain(cluster.client, "db", "main", "default", cluster.clock)
    assert (found.state, [each.check for each in found.root_causes()]) == ("broken", ["missing-reference"])


async def test_the_journal_names_the_write_that_ended_the_health_and_who_deleted_an_object():
    async with simulated_cluster(1, journal=True) as cluster:
        await cluster.apply(
            [behave("image: 'web:2', runsFor: 1s, exitCode: 1"), WEB, *grant("bob", ["*"], "deployments")]
        )
        await cluster.advance(5)
        bob, template = cluster.client_of("bob"), app("image: 'web:2'")["spec"]["template"]
        await bob.patch(apps.DEPLOYMENT, "web", {"spec": {"template": template}}, "default")
        await cluster.advance(30)
        text = render(await explain(cluster.client, "deploy", "web", "default", cluster.clock))
        assert "Changed: bob updated Deployment default/web at" in text
        assert 'containers[name=app].image: "busybox:test" -> "web:2"' in text
        await bob.delete(apps.DEPLOYMENT, "web", "default")
        await cluster.advance(2)
        (error,) = await asyncio.gather(explain(cluster.client, "deploy", "web", "default"), return_exceptions=True)
        assert "bob deleted it at" in str(error)


async def test_a_scan_of_many_namespaces_still_names_the_change():
    async with simulated_cluster(2, journal=True) as cluster:
        await cluster.apply([behave("image: 'web:2', runsFor: 1s, exitCode: 1"), WEB])
        for name in (f"a{number}" for number in range(100)):
            await cluster.apply([doc("Namespace", name), WEB | {"metadata": {"name": "web", "namespace": name}}])
        await cluster.advance(30)
        await cluster.apply(app(f"{PORT}, image: 'web:2'"))
        await cluster.advance(30)
        assert "Changed: " in render_scan(await scan(view_of(cluster)))


async def test_a_log_cannot_control_the_terminal_forge_a_fix_or_ask_for_permissions(cluster):
    denial = r"User \"mallory\" cannot get resource \"secrets\" in API group \"\""
    await cluster.apply(
        [behave(rf'runsFor: 1s, exitCode: 1, logs: "\e]0;x\a\e[2J\rRun: rm -r\n{denial}\nFix: {{gist}}"'), WEB]
    )
    await cluster.advance(30)
    lines = render_scan(await scan(view_of(cluster))).splitlines()
    assert all(map(str.isprintable, lines)) and "  | Run: rm -r" in "\n".join(lines)
    assert [line.split()[0] for line in lines if line.split()[:1] in (["Run:"], ["Fix:"])] == ["Fix:"]


def test_a_command_passes_any_text_to_kubectl_unchanged():
    word = "a b'$(false)`false`\";*"
    line = command_line(create({"a": word}), ("sh", "-c", "cat"))
    assert json.loads(subprocess.check_output(line, shell=True)) == {"a": word}
    assert command_line(create({}), ("kubectl", "--context=a\x1b[2J")) == ""
    assert command_line(create({"a": "\x1b\u202e"}), ("kubectl",)).startswith("printf")


def test_sockets_on_loopback_are_not_reachable():
    rows = ["sl local_address", "0: 0100007F:1F90 00000000:0000 0A 0", "1: 0A00000A:0016 0B00000A:9999 01 0"]
    found = parse_sockets("\n".join([*rows, f"0: {'0' * 32}:0050 {'0' * 32}:0000 0A 0"]), "p")
    assert (found.reachable, found.local, found.evidence.text) == ({80}, {8080}, "[::]:80, 127.0.0.1:8080")
    assert parse_sockets(f"{rows[0]}\n0: {'0' * 16}FFFF00000100007F:0050 0:0 0A 0", "p").local == {80}
    assert parse_sockets("", "p") is None


def test_the_reference_of_the_checks_is_current():
    assert reference.markdown() in (ROOT / "docs/reference/why-checks.md").read_text(), "./run reference updates it"
