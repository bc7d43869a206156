"""The logs that `real_logs/record.sh` has recorded. The expected causes are model-labelled."""

import re
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from kajitori.why.checks import mounted_file
from tests.why.catalogue.manifests import DATA, PORT, doc
from tests.why.snapshots import ask, conditions, event, pod, served

_TEXT = (Path(__file__).parent / "real_logs/logs.txt").read_text(encoding="utf-8")
LOGS = {name: (int(code), log) for name, code, log in re.findall(r"(?ms)^==> (\S+) (\d+)\n(.*?)(?=^==> |\Z)", _TEXT)}
SERVERS = [
    *served("db", "{port: 5432, targetPort: 8080}", "clusterIP: 10.96.0.20"),
    *served("cache", "{port: 6379, targetPort: 8080}"),
]
CAUSES = {
    "there is no such Service; there is cache": "nginx-upstream node-name python-name java-name",
    "Service cache has that port": "nginx-gateway node-localhost node-retries python-localhost",
    "Service db has that port": "node-default-host python-socket java-localhost",
    "but that Service has the ports": "node-port python-requests",
    "rejects its credentials": "node-password python-password java-password",
    "its configuration.*(root|1Gi|requirepass)": "redis-argument nginx-semicolon postgres-setting redis-setting",
    "a file is missing.*tls.crt": "nginx-certificate",
    "data directory is not empty": "postgres-not-empty",
    "does not run as root": "postgres-root",
    "another version has written": "postgres-version redis-version",
    "data is damaged": "postgres-damaged redis-damaged",
    "module of its program is missing.*(express|shop|agent.jar)": "java-agent node-module python-gunicorn",
    "lacks the variable (ORIGINS|DATABASE_URL)": "node-type python-unset python-settings",
    'database lacks.*"orders"': "python-database",
    "cannot parse a URL.*<redacted>": "python-escape",
    "does not admit this client": "java-rule",
    "rejects an argument.*-Xmx512Mi": "java-option",
    "": "nginx-healthy redis-healthy postgres-healthy",
}


@pytest.mark.sweep
@pytest.mark.parametrize("name", sorted(LOGS.keys() - {"redis-replica"}))
def test_the_cause_is_found_in_a_real_log(name):
    code, log = LOGS[name]
    (expected,) = [cause for cause, names in CAUSES.items() if name in names.split()]
    container = "command: [postgres, -D, /srv]" if name == "postgres-healthy" else PORT
    response = ask([*SERVERS, pod("web", container, log=log, exit_code=None if code == 124 else code)])
    messages = [each.cause.message for each in response.result.findings]
    assert len(messages) == bool(expected) and all(re.search(expected, each) for each in messages), response.text()


@pytest.mark.parametrize(("password", "is_kept"), [("made-up", True), ("another", False)])
def test_a_volume_is_suspected_only_if_both_sides_have_the_same_password(password, is_kept):
    mounts = "volumeMounts: [{name: data, mountPath: /data}]"
    server = served("db", container=f"env: [{{name: POSTGRES_PASSWORD, value: made-up}}], {mounts}")
    server[0]["spec"] |= doc("Pod", "x", f"spec: {{{DATA}}}")["spec"]
    variables = f"env: [{{name: URL, value: 'postgres://shop:{password}@db/shop'}}]"
    client = pod("web", variables, log=LOGS["node-password"][1], exit_code=1)
    assert ("older password" in ask([*server, client], "web").text()) == is_kept


def test_a_ready_program_that_only_retries_is_not_called_healthy():
    assert "rejects its credentials" in ask([pod("web", log=LOGS["redis-replica"][1])], "web").text()


@pytest.mark.parametrize(
    ("probe", "ready_at", "error", "is_reported"),
    [
        ("readinessProbe", "03:55:10", "Connection refused", False),
        ("readinessProbe", "03:54:30", "Connection refused", False),
        ("readinessProbe", "03:54:00", "Connection refused", True),
        ("livenessProbe", "03:55:10", "Connection refused", True),
        ("readinessProbe", "03:55:10", "No space left on device", True),
    ],
)
def test_a_scan_passes_over_retries_at_the_start_of_a_ready_container(probe, ready_at, error, is_reported):
    log = "".join(f"2026-12-29T03:55:0{second}Z ERROR request failed: {error}\n" for second in range(6))
    web = pod("web", f"{probe}: {{httpGet: {{port: 8000}}}}", log=log)
    web["status"]["conditions"][0]["lastTransitionTime"] = f"2026-12-29T{ready_at}Z"
    assert bool(ask([web]).result.findings) == is_reported
    assert error in ask([web], "web").text()


def test_a_reference_in_a_config_map_is_not_expanded():
    log = LOGS["python-name"][1].replace("cahce", "$(HOST)")
    client = pod("web", "envFrom: [{configMapRef: {name: a}}]", log=log, exit_code=1)
    assert "are not expanded" in ask([doc("ConfigMap", "a", "data: {CACHE: $(HOST)}"), client]).text()


def test_a_busy_single_worker_fails_its_probe():
    log = "\n".join(LOGS["python-gunicorn"][1].splitlines()[:4])
    web = pod("web", "livenessProbe: {httpGet: {port: 8000}}", log=log, exit_code=0)
    timeout = event(web, "Unhealthy", "Liveness probe failed: context deadline exceeded")
    assert "its only worker" in ask([web, timeout]).text()


def test_quotes_from_an_env_file_are_part_of_a_value():
    log = LOGS["python-name"][1].replace("cahce", '"cache"')
    assert "has quotes" in ask([pod("web", """env: [{name: A, value: '"cache"'}]""", log=log, exit_code=1)]).text()


def test_a_port_in_the_variable_of_a_host_is_recognized():
    log = LOGS["python-name"][1].replace("cahce", "cache:6379")
    assert "a host without a scheme or port" in ask([*SERVERS, pod("web", log=log, exit_code=1)]).text()


def test_a_volume_hides_the_modules_of_an_image():
    mount, volume = "volumeMounts: [{name: v, mountPath: /srv/node_modules}]", "volumes: [{name: v, emptyDir: {}}]"
    assert "volume v hides" in ask([pod("web", mount, volume, LOGS["node-module"][1], exit_code=1)]).text()


@pytest.mark.parametrize(
    ("response", "line", "cause"),
    [
        (
            "statuscode: 403",
            '[error] 7#7: *81 directory index of "/data/" is forbidden, client: 10.244.0.1',
            "has no index file",
        ),
        ("statuscode: 403", "started", "needs authentication"),
        ("statuscode: 400", "started", "Host header"),
        ("connection refused", '10.244.0.1 - - "GET / HTTP/1.1" 301 169 "-" "kube-probe/1.36"', "redirects /"),
        ("sh: write error: No space left on device", "started", "disk is full"),
        ("EOF", "2026-12-29 03:59:40.102 UTC [36] LOG:  invalid length of startup packet", "does not speak HTTP"),
    ],
)
def test_the_response_to_a_probe_is_explained_with_the_log(response, line, cause):
    web = pod("web", "readinessProbe: {httpGet: {port: 80}}", log=f"{line}\n" * 3)
    web["status"] |= conditions("Ready=False")
    web["status"]["containerStatuses"][0]["ready"] = False
    rejected = event(web, "Unhealthy", f"Readiness probe failed: {response}")
    (finding,) = ask([web, rejected]).result.findings
    assert cause in finding.cause.message


@pytest.mark.parametrize(
    ("container", "log", "cause"),
    [
        ("", "node: bad option: --max-old-space-size=512Mi\nnode: bad option: --harmony-import-attributes", "512Mi"),
        ("command: [gunicorn, '--bind 0.0.0.0']", "ModuleNotFoundError: No module named '--bind 0'", "one argument"),
        (
            "env: [{name: FEATURES, value: '{a: true}'}]",
            "{a: true}\n ^\nSyntaxError: Expected property name or '}' in JSON at position 1",
            "its variable FEATURES",
        ),
    ],
)
def test_an_error_is_traced_to_the_setting_that_caused_it(container, log, cause):
    (finding,) = ask([pod("web", container, log=log, exit_code=1)]).result.findings
    assert cause in finding.cause.message


def test_a_probe_that_ran_into_the_restart_does_not_hide_the_one_that_caused_it():
    web = pod("web", "livenessProbe: {exec: {command: [check]}}", exit_code=137)
    timeout = event(web, "Unhealthy", "Liveness probe failed: command timed out")
    late = event(web, "Unhealthy", "Liveness probe errored: container is in CONTAINER_EXITED state")
    late["metadata"]["name"] = "late"
    assert "no response within" in ask([web, timeout, late]).text()


def test_a_port_without_grpc_is_not_taken_for_a_slow_one():
    web = pod("web", "livenessProbe: {grpc: {port: 8080}}", exit_code=137)
    message = 'Liveness probe failed: timeout: failed to connect service "10.244.0.9:8080" within 1s: deadline exceeded'
    assert "gets no gRPC connection to port 8080" in ask([web, event(web, "Unhealthy", message)]).text()


def test_node_js_that_aborts_without_memory_has_no_segmentation_fault():
    log = "FATAL ERROR: Reached heap limit Allocation failed - JavaScript heap out of memory"
    assert "raise the runtime's heap size" in ask([pod("web", log=log, exit_code=139)]).text()


@pytest.mark.parametrize(
    ("hidden", "says"),
    [(["/app/node_modules/express"], "hides the image's /app/node_modules/express"), ([], "add it to")],
)
def test_the_node_decides_whether_a_volume_hides_a_module(monkeypatch, hidden, says):
    search = AsyncMock(return_value=hidden)
    monkeypatch.setattr(mounted_file, "find_hidden_files", search)
    mount, volume = "volumeMounts: [{name: v, mountPath: /app}]", "volumes: [{name: v, emptyDir: {}}]"
    text = ask([pod("web", mount, volume, "Error: Cannot find module 'express'", exit_code=1)]).text()
    assert says in text and ("volume v" in text) == bool(hidden)
    assert search.call_args.args[1] == ["express"]
