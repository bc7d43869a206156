"""Fresh clusters for tests, as their users see them."""

import asyncio
import json
import os
import select
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path

import pytest

from kajitori.api.errors import BadRequest
from kajitori.app.commands.history import history
from kajitori.app.commands.options import WhyOptions
from kajitori.app.test_cluster.fault_rules import ERRORS, FIELDS, read_rule
from kajitori.cli.options.selection import kubectl_target
from kajitori.client.blocking import ApiFailure, BlockingClient
from kajitori.client.kubeconfig import Impersonation
from kajitori.cluster.host.kubectl import kubectl_path
from kajitori.testing.pool import Cluster, ClusterPool
from kajitori.testing.waiting import holds

MANUAL = Path(__file__).parents[2] / "docs/guides/testing-operators.md"
WEB = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: main, image: "web:1"}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: kube-public}
data: {a: b}
"""


@pytest.fixture(scope="module")
def cluster_pool():
    with ClusterPool() as found:
        yield found


def test_a_cluster_runs_an_application(cluster_pool):
    with cluster_pool.cluster(nodes=2) as cluster:
        assert [node["metadata"]["name"] for node in cluster.all("nodes")] == ["simulated-1", "simulated-2"]
        assert len(cluster.apply(WEB)) == 2
        assert cluster.until("deployment", "web", "Available")["status"]["readyReplicas"] == 2
        assert cluster.get("cm", "settings", "kube-public")["data"] == {"a": "b"}
        cluster.delete("deployment", "web")
        cluster.until("deploy", "web", "deleted")
        assert "Scaled up replica set" in "\n".join(cluster.events("web"))


def test_clusters_are_isolated_from_each_other(cluster_pool):
    with cluster_pool.cluster() as one, cluster_pool.cluster() as other:
        one.apply(WEB)
        assert other.all("deployments") == []
        ours, theirs = (cluster.get("serviceaccount", "default")["metadata"]["uid"] for cluster in (one, other))
        assert ours == theirs  # both began with the objects of the pool's own cluster
        created = [cluster.apply(WEB)[0]["metadata"]["uid"] for cluster in (one, other)]
        assert len(set(created)) == 2


def test_wait_timeout_shows_the_expected_and_actual_state(cluster_pool):
    with cluster_pool.cluster() as cluster:
        cluster.apply(WEB)
        cluster.until("deployment", "web", "Available")
        with pytest.raises(AssertionError, match=r"default/web is not Broken after 0 s: its status is .*readyReplicas"):
            cluster.until("deployment", "web", "Broken", within_s=0)
        with pytest.raises(AssertionError, match="default/none is not Ready after 0 s: it does not exist"):
            cluster.until("pod", "none", "Ready", within_s=0)


@pytest.mark.parametrize(
    ("of_condition", "of_status", "expected"), [(1, 2, False), (None, 1, False), (2, 1, True), (None, None, True)]
)
def test_a_condition_of_an_earlier_generation_does_not_count(of_condition, of_status, expected):
    condition = {"type": "Ready", "status": "True"} | ({"observedGeneration": of_condition} if of_condition else {})
    found = {"metadata": {"generation": 2}, "status": {"observedGeneration": of_status, "conditions": [condition]}}
    assert holds("Ready", found) == holds("ready=true", found) == expected
    assert not holds("Ready=False", found)


def test_a_wait_for_a_deletion_names_what_holds_it_up(cluster_pool):
    held = {"name": "held", "finalizers": ["example.com/backup"]}
    with cluster_pool.cluster() as cluster:
        cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": held})
        cluster.delete("configmap", "held")
        with pytest.raises(
            AssertionError, match=r"being deleted and waits for its finalizers \['example.com/backup'\]"
        ):
            cluster.until("configmap", "held", "deleted", within_s=0)


def test_wait_inside_an_event_loop_reports_the_blocked_loop(cluster_pool):
    async def scenario(cluster):
        cluster.until("pod", "none", "Ready", within_s=0)

    with cluster_pool.cluster() as cluster, pytest.raises(AssertionError, match=r"await asyncio\.to_thread"):
        asyncio.run(scenario(cluster))


def test_file_is_applied_and_a_non_manifest_is_reported(cluster_pool, tmp_path):
    (tmp_path / "web.yaml").write_text(WEB)
    with cluster_pool.cluster() as cluster:
        assert len(cluster.apply(tmp_path / "web.yaml")) == 2
        one = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "one"}}
        assert len(cluster.apply([tmp_path, str(tmp_path / "web.yaml"), one, WEB])) == 7
        with pytest.raises(ValueError, match="needs apiVersion and kind, but got: web\\.yaml"):
            cluster.apply("web.yaml")


def test_abandoned_response_is_not_given_to_the_next_cluster_request(cluster_pool, monkeypatch):
    def interrupted():
        raise TimeoutError

    with monkeypatch.context() as patch, pytest.raises(TimeoutError):
        patch.setattr(cluster_pool, "_respond", interrupted)
        with cluster_pool.cluster(nodes=2):
            pass
    with cluster_pool.cluster(nodes=1) as cluster:
        assert len(cluster.all("nodes")) == 1


def test_a_custom_kind_can_be_used_at_once(cluster_pool):
    definition = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: boats.example.com}
spec:
  group: example.com
  names: {kind: Boat, plural: boats}
  scope: Namespaced
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
---
apiVersion: example.com/v1
kind: Boat
metadata: {name: maru}
"""
    with cluster_pool.cluster() as cluster:
        cluster.apply(definition)
        assert cluster.get("boat.example.com", "maru")["apiVersion"] == "example.com/v1"


def test_pods_log_and_use_what_their_rule_says(cluster_pool, monkeypatch):
    rules = """
apiVersion: v1
kind: ConfigMap
metadata: {name: simulated-pods, namespace: kube-system}
data:
  rules.yaml: |
    pods:
    - {labels: {app: web}, logs: "one\\ntwo\\n", cpu: 250m, memory: 64Mi,
       exec: [{command: pg_isready, stdout: "up\\n"}, {command: psql, stderr: "no table", exitCode: 3}]}
"""
    with cluster_pool.cluster() as cluster:
        cluster.apply(rules)
        cluster.apply(WEB)
        cluster.until("deployment", "web", "Available")
        [pod, _] = cluster.all("pods", "default")
        assert cluster.kubectl("logs", pod["metadata"]["name"]) == "one\ntwo\n"
        assert cluster.kubectl("logs", pod["metadata"]["name"], "--tail=1") == "two\n"
        assert cluster.kubectl("logs", pod["metadata"]["name"], "--timestamps").endswith(".000000000Z two\n")
        with pytest.raises(AssertionError, match="simulated-1 is a simulated node, whose pods have no containers"):
            cluster.kubectl("exec", pod["metadata"]["name"], "--", "ls")
        for websockets in ("true", "false"):
            monkeypatch.setenv("KUBECTL_REMOTE_COMMAND_WEBSOCKETS", websockets)
            assert cluster.kubectl("exec", "-i", "deploy/web", "--", "pg_isready", "-q", stdin="unread") == "up\n"
            with pytest.raises(AssertionError, match="exited with code 3: no table"):
                cluster.kubectl("exec", "deploy/web", "--", "sh", "-c", "psql -l")
        with pytest.raises(AssertionError, match=r"previous terminated container .* not found"):
            cluster.kubectl("logs", "deploy/web", "--previous")
        used = cluster.kubectl("top", "pods", "--no-headers").split()
        assert used[1:3] == ["250m", "64Mi"]
        assert cluster.kubectl("top", "nodes", "--no-headers").split()[1:3] == ["500m", "12%"]


def test_the_blocking_client_impersonates_as_its_kubeconfig_says(cluster_pool):
    ann = Impersonation("ann", groups=("red", "blue"))
    with (
        cluster_pool.cluster() as cluster,
        closing(BlockingClient(replace(cluster.client.access, impersonated=ann))) as client,
    ):
        review = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}
        user = client.request("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", review)["status"]["userInfo"]
        assert (user["username"], user["groups"]) == ("ann", ["red", "blue", "system:authenticated"])
        with pytest.raises(ApiFailure, match='User "ann" cannot list'):
            client.all("configmaps")


def test_the_default_roles_can_read_metrics(cluster_pool):
    with cluster_pool.cluster() as cluster:
        for role in ("view", "edit", "admin"):
            rules = cluster.client.get("clusterrole", role)["rules"]
            assert any("metrics.k8s.io" in each["apiGroups"] and "pods" in each["resources"] for each in rules)


def test_faults_by_rule(cluster_pool):
    obj = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "namespace": "default"}}
    with cluster_pool.cluster() as cluster:
        client = BlockingClient(cluster.client.access)
        cluster.inject_faults(
            {"on": "^POST .*/configmaps", "answer": 429, "times": 2}, {"on": "^DELETE", "cut": "after"}
        )
        for _ in range(2):
            with pytest.raises(ApiFailure) as rejected:
                client.create(obj)
            assert rejected.value.code == 429
        client.create(obj)
        with pytest.raises(OSError, match=r"reset|closed|EOF"):
            client.delete("configmap", "a")
        assert [each["metadata"]["name"] for each in cluster.all("configmap", "default")] == ["kube-root-ca.crt"]
        cluster.inject_faults()
        cluster.client.create(obj)
        cluster.delete("configmap", "a")
        with pytest.raises(ApiFailure, match="answer 418: choose from 400"):
            cluster.inject_faults({"answer": 418})


def config_map(name):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}


def test_test_observes_faults_and_requests_but_is_not_affected_by_faults(cluster_pool):
    with cluster_pool.cluster() as cluster, closing(BlockingClient(cluster.client.access)) as operator:
        unused = {"on": "^LIST", "answer": 500}
        fault = cluster.inject_faults(*({"on": "^POST", "answer": code, "times": 1} for code in ERRORS), unused)
        cluster.kubectl("create", "configmap", "own")
        assert (fault.fired, cluster.requests()) == (0, [])
        with pytest.raises(AssertionError, match="fired 0 of 1 times"):
            fault.wait(within_s=0)
        for _ in range(len(ERRORS) + 1):
            with suppress(ApiFailure):
                operator.create(config_map("theirs"))
        cluster.inject_faults()
        assert (fault.fired, fault.unused()) == (len(ERRORS), [unused])
        seen = [(each.code, each.faulted) for each in cluster.requests("^POST .*/configmaps$")]
        assert seen == [*((code, True) for code in ERRORS), (201, False)]
        cluster.clear_requests()
        assert cluster.requests() == []
        with ThreadPoolExecutor(1) as thread:
            for name in "ab":
                thread.submit(cluster.apply, config_map(name)).result()
                cluster.restart_server(down_s=0)


def test_faults_reach_a_watch_that_is_open(cluster_pool):
    path = "/api/v1/namespaces/default/configmaps?watch=true"
    with cluster_pool.cluster() as cluster:
        command = [kubectl_path(), "get", "--raw", path]
        with subprocess.Popen(command, env=cluster.environment, stdout=subprocess.PIPE, text=True) as watch:
            assert "kube-root-ca.crt" in watch.stdout.readline()
            late = cluster.inject_faults({"answer": 503}, {"on": "^WATCH", "late_s": 1e6})
            assert late.counts == [0, 0]
            cluster.apply([config_map("first"), config_map("second")])
            late.wait()
            assert not select.select([watch.stdout], [], [], 0)[0]
            expired = cluster.inject_faults({"on": "^WATCH", "answer": 410})
            events = [json.loads(line)["object"] for line in watch.stdout]
        assert [each.get("code") or each["metadata"]["name"] for each in events] == ["first", "second", 410]
        assert (late.counts, expired.fired) == ([0, 1], 1)


@pytest.mark.parametrize("name", [*FIELDS, "unknown"])
def test_every_field_of_a_fault_rule_is_checked_and_documented(name):
    for value in (-1, [1], True):
        with pytest.raises(BadRequest, match=name):
            read_rule({name: value})
    assert (f"`{name}`" in MANUAL.read_text()) == (name in FIELDS)


def test_an_operator_gets_the_permissions_of_its_service_account(cluster_pool):
    with cluster_pool.cluster() as cluster:
        cluster.kubectl("create", "serviceaccount", "operator")
        with pytest.raises(ApiFailure, match='"system:serviceaccount:default:operator" cannot list'):
            cluster.client_of("system:serviceaccount:default:operator").all("pods")
        with cluster.acting_as("operator"):
            assert "system:serviceaccount:default:operator" in cluster.run(str(kubectl_path()), "auth", "whoami")
            assert "kubernetes-admin" in cluster.kubectl("auth", "whoami")


def test_a_cluster_takes_flags_of_the_api_server(cluster_pool):
    pod = "{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {containers: [{name: c, image: 'a:1'}]}}"
    flags = ["--enable-admission-plugins=AlwaysPullImages", "runtime-config=api/beta=true"]
    with cluster_pool.cluster(apiserver=flags) as cluster:
        assert cluster.apply(pod)[0]["spec"]["containers"][0]["imagePullPolicy"] == "Always"
        beta = "{apiVersion: resource.k8s.io/v1beta2, kind: DeviceClass, metadata: {name: gpu}, spec: {}}"
        cluster.kubectl("apply", "-f-", stdin=beta)
        assert cluster.apply(beta)[0]["apiVersion"] == "resource.k8s.io/v1beta2"
        assert cluster.get("deviceclass", "gpu")["apiVersion"] == "resource.k8s.io/v1"
    for flag, message in {
        "--goaway-chance=0.001": "no such option",
        "--feature-gates=A=true": "unrecognized feature gate",
        "--etcd-cafile=a": "keeps its objects in memory",
        "--max-requests-inflight=many": "not a valid integer",
        "--enable-admission-plugins=Typo": "Typo",
        "--runtime-config=batch/v1=false": "need all default API versions",
    }.items():
        with pytest.raises((ValueError, RuntimeError), match=message), cluster_pool.cluster(apiserver=[flag]):
            pass


@pytest.mark.parametrize("size", [1, 20_000, 300_000])
def test_compact_json_ends_with_one_newline_as_upstreams(cluster_pool, size):
    maps, table = "/api/v1/namespaces/default/configmaps", "application/json;as=Table;g=meta.k8s.io;v=v1"
    with cluster_pool.cluster() as cluster:

        def body(method, path, data=b"", **headers):
            return cluster.client._transport.request(method, path, data, {"Accept-Encoding": "identity"} | headers).body

        texts = [
            body("POST", maps, json.dumps(config_map("a") | {"data": {"a": "a" * size}}).encode()),
            *(body("GET", path) for path in (maps, f"{maps}/a", f"{maps}/absent", "/apis")),
            body("GET", f"{maps}/a", **{"Accept-Encoding": "gzip"}),
            body("GET", maps, Accept=table),
        ]
        assert body("GET", f"{maps}/a?pretty=true").endswith(b"\n}")
        assert {text[-2:] for text in (*texts, body("DELETE", f"{maps}/a"))} == {b"}\n"}


def test_an_outage_ends(cluster_pool):
    with cluster_pool.cluster() as cluster:
        cluster.restart_server(down_s=3600)
        with pytest.raises(OSError):
            BlockingClient(cluster.client.access).all("pods")
        cluster.restart_server(down_s=0.5)  # replaces the long outage
        watched = cluster.run(str(kubectl_path()), "wait", "node/simulated-1", "--for=condition=Ready", "--timeout=20s")
        assert "condition met" in watched


def test_the_same_seed_makes_the_same_choices(cluster_pool):
    def codes(seed):
        found = []
        with cluster_pool.cluster() as cluster:
            cluster.inject_faults({"on": "^GET .*/pods", "share": 0.5, "answer": 500}, seed=seed)
            client = BlockingClient(cluster.client.access)
            for _ in range(12):
                try:
                    client.request("GET", "/api/v1/pods")
                    found.append(200)
                except ApiFailure as error:
                    found.append(error.code)
        return found

    assert codes(1) == codes(1)
    assert codes(1) != codes(2)


@pytest.mark.unsampled
def test_clusters_end_with_their_pool():
    with ClusterPool() as cluster_pool:
        context = cluster_pool.cluster()
        cluster = context.__enter__()
        assert _responds(cluster)
    assert not _responds(cluster)


def _responds(cluster: Cluster) -> bool:
    try:
        return bool(cluster.revision())
    except OSError:
        return False


def kajitori(*arguments: str) -> subprocess.CompletedProcess[str]:
    command = (str(Path(sys.executable).parent / "kajitori"), *arguments)
    return subprocess.run(command, capture_output=True, text=True, check=False, env=os.environ)


@pytest.mark.unsampled
def test_a_command_gets_a_cluster_and_its_exit_code_counts():
    script = (
        'kajitori=$0; since=$($kajitori history); test -f "$KUBECONFIG" && $kajitori history --since $since; exit 7'
    )
    done = kajitori("test", "--", "sh", "-c", script, str(Path(sys.executable).parent / "kajitori"))
    assert (done.returncode, done.stderr) == (7, "")


def test_a_command_reaches_no_other_cluster(cluster_pool, monkeypatch: pytest.MonkeyPatch):
    with cluster_pool.cluster() as other:
        monkeypatch.setenv("KAJITORI_DATA_DIR", str(other.kubeconfig.parent))
        monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
        script = 'test -z "$KUBERNETES_SERVICE_HOST" && $0 kubectl create configmap mine && $0 down --purge'
        done = kajitori("test", "--", "sh", "-c", script, str(Path(sys.executable).parent / "kajitori"))
        assert done.stdout == "configmap/mine created\n" and "there is no cluster in" in done.stderr
        assert not other.all("configmaps", fieldSelector="metadata.name=mine")


@pytest.mark.unsampled
def test_a_command_and_its_directory_go_when_kajitori_is_killed(monkeypatch: pytest.MonkeyPatch, tmp_path: Path):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    assert kajitori("test", "--", "sh", "-c", "kill -KILL $PPID; exec sleep 3000").returncode == -9
    assert not list(tmp_path.iterdir())


@pytest.mark.unsampled
def test_a_command_finds_the_bundled_kubectl(monkeypatch: pytest.MonkeyPatch, tmp_path: Path):
    monkeypatch.setenv("PATH", str(tmp_path))
    done = kajitori("test", "--", "kubectl", "get", "nodes", "-o", "name")
    assert done.stdout == "node/simulated-1\n", done.stderr


@pytest.mark.sweep
@pytest.mark.parametrize(
    ("command", "code", "why"),
    [("/no/such/program", 127, "No such file or directory"), ("/", 126, "Permission denied")],
)
def test_a_command_that_cannot_run_ends_as_in_a_shell(command: str, code: int, why: str):
    done = kajitori("test", "--", command)
    assert (done.returncode, done.stderr) == (code, f"kajitori: {command} cannot be run: {why}\n")


@pytest.mark.unsampled
def test_a_closed_terminal_ends_the_command_and_its_cluster(monkeypatch: pytest.MonkeyPatch, tmp_path: Path):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    done = kajitori("test", "--", "sh", "-c", "kill -HUP $PPID; exec sleep 300")
    assert (done.returncode, done.stderr, list(tmp_path.iterdir())) == (129, "", [])


SIGNAL_COUNTER = """
import signal
numbers = {signal.SIGINT, signal.SIGQUIT, signal.SIGUSR1, signal.SIGTERM}
signal.pthread_sigmask(signal.SIG_BLOCK, numbers)
print("ready", flush=True)
while (number := signal.sigwait(numbers)) != signal.SIGTERM:
    print(number.name, flush=True)
"""


@pytest.mark.unsampled
def test_a_signal_reaches_the_command_once_whether_it_is_sent_to_the_process_or_to_its_group():
    command = (sys.executable, "-m", "kajitori", "test", "--nodes=0", "--", sys.executable, "-c", SIGNAL_COUNTER)
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, start_new_session=True) as test:
        try:
            assert test.stdout.readline() == "ready\n"
            for send, number in (
                (os.kill, signal.SIGQUIT),
                (os.killpg, signal.SIGINT),
                (os.kill, signal.SIGUSR1),
                (os.kill, signal.SIGINT),
            ):
                send(test.pid, number)
                assert test.stdout.readline() == f"{number.name}\n"
        finally:
            test.terminate()
        assert (test.stdout.read(), test.wait()) == ("", 0)


@pytest.mark.parametrize(
    "condition",
    [
        lambda found: found["data"]["a"] == "1",
        lambda found: int(found.get("data", {}).get("a")) > 0,
        lambda found: found.get("data").get("a"),
        lambda found: next(iter(found.get("data", {}))),
        lambda found: [*found.get("data", {})][0],  # noqa: RUF015
    ],
)
def test_until_waits_for_a_field_that_is_missing_and_names_the_error_if_it_never_comes(condition):
    cluster, states = object.__new__(Cluster), [{"metadata": {}}] * 2 + [{"metadata": {}, "data": {"a": "1"}}]
    cluster._found, cluster.events = lambda *_: states.pop(0), lambda *_: []
    with pytest.raises(AssertionError, match=r"the condition raised \w+\("):
        cluster.until("configmap", "a", condition, within_s=-1)
    assert cluster.until("configmap", "a", condition)["data"] == {"a": "1"}


def test_history_names_the_objects_of_a_deleted_crd_and_reads_a_list_of_kubeconfigs(
    cluster_pool, monkeypatch, tmp_path
):
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    spec = {"group": "a.example", "scope": "Namespaced", "names": {"plural": "caches", "kind": "Cache"}}
    crd = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
    crd |= {"metadata": {"name": "caches.a.example"}, "spec": spec | {"versions": [version]}}

    def cache(name):
        return {"apiVersion": "a.example/v1", "kind": "Cache", "metadata": {"name": name}}

    def changes(since, until="", kinds=()):
        found = history(WhyOptions(kubectl_target(tmp_path)), since, until, kinds)
        return [(each.name, each.change) for each in found if each.kind == "Cache"]

    with cluster_pool.cluster() as cluster:
        (tmp_path / "empty").touch()
        monkeypatch.setenv("KUBECONFIG", f"{tmp_path}/absent:{tmp_path}/empty::{cluster.kubeconfig}")
        cluster.apply([crd, cache("old")])
        since = cluster.revision()
        assert changes(cluster.began_at) == [("default/old", "created")]
        cluster.apply(cache("brief"))
        until = cluster.revision()
        cluster.delete("crd", "caches.a.example")
        cluster.until("crd", "caches.a.example", "deleted")
        assert changes(since) == changes(since, kinds=["cache"]) == [("default/old", "deleted")]
        assert changes(since, until) == [("default/brief", "created")]
        cluster.apply([crd, cache("new")])
        assert changes(since) == [("default/new", "created"), ("default/old", "deleted")]


@pytest.mark.unsampled
def test_a_cluster_has_the_node_groups_that_a_test_asks_for(cluster_pool):
    with cluster_pool.cluster(nodes=[{"name": "gpu", "gpus": 8}]) as cluster:
        assert cluster.get("node", "simulated-gpu-1")["status"]["allocatable"]["nvidia.com/gpu"] == "8"
    with (
        pytest.raises(ValueError, match=r"nodes\[0\].cpu: 'x': must be a quantity"),
        cluster_pool.cluster([{"cpu": "x"}]),
    ):
        pass
