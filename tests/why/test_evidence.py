"""A finding agrees with its own evidence, and quotes the part of it that matters."""

import json

import pytest

from kajitori.why.facts.json_lines import quote_by_message
from kajitori.why.scan import scan
from kajitori.why.text import render_scan
from kajitori.why.view import View
from tests.why.catalogue.manifests import PORT, app, doc, scaler
from tests.why.snapshots import EARLIER, NOW, ask, conditions, event, pod

HOLD = "Held the container app for 1.2 s by its CPU quota, to copy the claim data at one moment"


def cases(found):
    return [f"{each.cause.check}/{each.cause.case}" for each in found.result.findings]


@pytest.mark.parametrize(
    ("utilization", "expected"), [(3, []), (50, []), (90, ["autoscaler/limited"]), (None, ["autoscaler/limited"])]
)
def test_an_autoscaler_at_its_maximum_is_no_finding_once_it_is_idle(utilization, expected):
    own = scaler("kind: Deployment, name: web")
    target = {"type": "Utilization", "averageUtilization": 50}
    own["spec"] |= {"maxReplicas": 3, "metrics": [{"type": "Resource", "resource": {"name": "cpu", "target": target}}]}
    own["status"] = conditions("ScalingActive=True", "ScalingLimited=True=TooManyReplicas")
    if utilization:
        current = {"name": "cpu", "current": {"averageUtilization": utilization, "averageValue": "3m"}}
        own["status"]["currentMetrics"] = [{"type": "Resource", "resource": current}]
    web = app() | {"status": {"observedGeneration": 1, "replicas": 1, "readyReplicas": 1, "updatedReplicas": 1}}
    assert cases(ask([web, own])) == expected


@pytest.mark.parametrize(
    ("mounts", "case", "state"), [("[]", "stale", "broken"), ("[{name: data, mountPath: /data}]", "kept", "unknown")]
)
def test_a_restart_is_no_certain_fix_if_a_mounted_volume_may_keep_the_old_secret(mounts, case, state):
    secret = doc("Secret", "db", "data: {PASSWORD: bWFkZS11cA==}")
    secret["metadata"]["managedFields"] = [{"time": NOW, "fieldsV1": {"f:data": {}}}]
    container = f"envFrom: [{{secretRef: {{name: db}}}}], volumeMounts: {mounts}"
    volumes = "volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]"
    server = pod("db", container, volumes, log="ERROR rejected a client\n" * 5)
    found = {each.cause.case: each.cause for each in ask([secret, server]).result.findings}
    assert (found[case].state, "volume" in found[case].fix) == (state, case == "kept")
    assert state == "broken" or all(each.state != "broken" for each in found.values())


@pytest.mark.parametrize("padding", [600, 5000])
def test_a_json_line_is_quoted_by_its_message(padding):
    record = {"level": 50, "time": 1, "req": {"headers": {"cookie": "x" * padding}}, "password": "made-up-1"}
    record |= {"err": {"message": "connect ECONNREFUSED", "stack": "at a"}, "port": 81, "msg": "cart not saved"}
    text = ask([pod("web", log=f"{json.dumps(record)}\n" * 5)]).text()
    assert "reach a server: cart not saved: connect ECONNREFUSED password=" in text and "port=81" in text
    assert "| 5x cart not saved" in text and "xxx" not in text and "made-up" not in text


@pytest.mark.parametrize("text", ['{"message": "no record"}', '{"level": 50, "msg": "cut', '{"a":' * 2000, "a {b}"])
def test_other_json_is_quoted_as_it_is(text):
    assert quote_by_message(text) == text


def held(failure, held_at, failed_at="03:59:00", about="db"):
    """A scan of a ready pod that was held, and that has failed a probe, has restarted, or neither."""
    own = pod("db", f"{PORT}, readinessProbe: {{tcpSocket: {{port: 8080}}}}")
    hold = event(pod(about), "HeldForCopy", HOLD, "Normal") | {"lastTimestamp": f"2026-12-29T{held_at}Z"}
    others, time = [], f"2026-12-29T{failed_at}Z"
    if failure == "probe":
        others = [event(own, "Unhealthy", "Readiness probe failed: i/o timeout") | {"lastTimestamp": time}]
    elif failure == "restart":
        ended = {"exitCode": 137, "reason": "Error", "startedAt": EARLIER, "finishedAt": time}
        restarted = {"restartCount": 1, "lastState": {"terminated": ended}, "state": {"running": {"startedAt": time}}}
        own["status"]["containerStatuses"][0] |= restarted
    return ask([own, hold, *others])


@pytest.mark.parametrize("failure", ["probe", "restart"])
def test_a_hold_for_a_backup_is_evidence_for_a_failure_just_after_it(failure):
    found = held(failure, "03:58:30")
    assert cases(found) == ["copy-hold/held"] and found.result.state == "unknown"
    assert f"| {HOLD}" in found.text() and 'kajitori.io/hold-writers: "false"' in found.text()

    earlier = held(failure, "03:30:00", failed_at="03:30:20")
    assert not cases(earlier) and HOLD in earlier.text() and "hold-writers" in earlier.text()


@pytest.mark.parametrize(
    ("failure", "held_at", "about"),
    [
        ("", "03:58:30", "db"),
        ("probe", "03:57:00", "db"),
        ("restart", "03:59:30", "db"),
        ("probe", "03:58:30", "other"),
    ],
)
def test_any_other_hold_is_no_finding(failure, held_at, about):
    assert "hold-writers" not in held(failure, held_at, about=about).text()


async def test_the_workload_that_holds_a_host_port_is_named(cluster):
    def server(name, kind, protocol="TCP"):
        return app(f"ports: [{{containerPort: 80, hostPort: 8080, protocol: {protocol}}}]", name=name, kind=kind)

    await cluster.apply([server("edge", "DaemonSet"), server("dns", "DaemonSet", "UDP")])
    await cluster.advance(5)
    await cluster.apply(server("web", "Deployment"))
    await cluster.advance(5)
    text = render_scan(await scan(View(cluster.client, cluster.clock), "default"))
    assert "held by:\n    | 8080/TCP: DaemonSet default/edge\n" in text and "default/dns" not in text


@pytest.mark.slow
async def test_the_size_of_a_healthy_cluster_is_no_verdict(cluster):
    await cluster.apply([app(name=f"app-{each}") for each in range(210)])
    await cluster.advance(30)
    found = await scan(View(cluster.client, cluster.clock), "default")
    assert (found.summary, found.notes) == ("No findings in the namespace default.", [])
