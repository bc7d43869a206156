"""The playground's mirror pods, stopped components, `etcdctl` and `kubectl -v`."""

import json

import pytest

from kajitori.api.kinds.core import POD
from kajitori.storage.interface import Put
from kajitori.storage.memory import MemoryStorage
from tests.support.course import learning

pytestmark = pytest.mark.sweep

SCHEDULER = "kube-scheduler-simulated-1"
SYSTEM = "kubectl -n kube-system"
KEY = "/registry/core/configmaps/default/a"


@pytest.fixture
async def learner():
    async with learning() as learner:
        await learner.clock.advance(1)
        yield learner


async def rows(learner):
    lines = (await learner.do(f"{SYSTEM} get pods --no-headers")).splitlines()
    return {line.split()[0].removesuffix("-simulated-1"): " ".join(line.split()[1:4]) for line in lines}


async def test_mirror_pods_are_idle_come_back_and_block_nothing(learner):
    ready = dict.fromkeys(("kube-apiserver", "kube-controller-manager", "kube-scheduler"), "1/1 Running 0")
    before = (await learner.client.list(POD)).items
    await learner.clock.advance(120)
    assert (await learner.client.list(POD)).items == before
    await learner.do(f"{SYSTEM} delete pods --all", 2)
    assert await rows(learner) == ready
    assert "No findings" in await learner.do("kajitori why -A")
    assert "evict" not in await learner.do("kubectl drain simulated-1")
    for command in (f"exec {SCHEDULER} -- sh", f"attach {SCHEDULER}", f"port-forward {SCHEDULER} 8080"):
        assert "has no container" in (await learner.enter(f"{SYSTEM} {command}")).err, command


async def test_a_stopped_scheduler_is_named_everywhere_and_counts_a_restart(learner):
    assert "not found" in (await learner.enter(f"{SYSTEM} logs -p {SCHEDULER}")).err
    await learner.do("kajitori component stop scheduler; kubectl create deployment web --image=nginx", 5)
    assert (await rows(learner))["kube-scheduler"] == "0/1 Stopped 0"
    for command in ("status", "why deployment/web", "why -A"):
        out = (await learner.enter(f"kajitori {command}")).out
        assert "component start scheduler" in out and "start controller" not in out and "Changed" not in out
    await learner.do("kajitori component start scheduler; kubectl rollout status deployment/web")
    assert (await rows(learner))["kube-scheduler"] == "1/1 Running 1"
    assert (await learner.do(f"{SYSTEM} logs {SCHEDULER}")).count("starting the scheduler") == 2
    assert (await learner.do(f"{SYSTEM} logs -p {SCHEDULER}")).count("starting the scheduler") == 1
    assert "No findings" in await learner.do("kajitori status && kajitori why -A")


async def test_a_container_outlives_its_stopped_kubelet(learner):
    await learner.do("""kubectl run web --image=nginx --overrides='{"spec": {"nodeName": "simulated-1"}}'""", 3)
    await learner.do("kubectl exec web -- touch /kept; kajitori component stop kubelet simulated-1", 60)
    assert "component start kubelet simulated-1" in await learner.do("kajitori why pod/web")
    assert "1 finding " in (await learner.enter("kajitori why -A")).out
    await learner.do("kajitori component start kubelet simulated-1", 15)
    await learner.do("kubectl exec web -- ls /kept && kubectl wait --for=condition=Ready pods --all -A")


async def test_a_wrong_command_stops_nothing(learner):
    for words in ("", "stop", "kill scheduler", "stop etcd", "stop kubelet", "stop kubelet x", "stop scheduler x"):
        assert (await learner.enter(f"kajitori component {words}")).code, words
    assert "stopped" not in await learner.do("kajitori status")


async def test_a_stop_is_saved_until_a_lesson_starts():
    storage = MemoryStorage()
    async with learning(storage=storage) as learner:
        await learner.do("kajitori component stop controller-manager; sleep 1; kubectl delete serviceaccount default")
    async with learning(storage=storage) as learner:
        await learner.do("kubectl create deployment web --image=nginx", 5)
        assert await learner.do("kubectl get replicasets -o name") == ""
        assert "controller manager is stopped" in await learner.do("kajitori why deployment/web")
        await learner.start("pods")
        await learner.do("kubectl rollout status -n default deployment/web")


async def test_an_earlier_cluster_gets_mirror_pods_on_request_and_a_namesake_stays_its_users():
    storage = MemoryStorage()
    await storage.commit(Put("/earlier", b""))
    async with learning(storage=storage) as learner:
        await learner.clock.advance(5)
        assert await rows(learner) == {}
        disguise = "-l component=kube-scheduler --annotations=kajitori.io/process=playground"
        await learner.do(f"{SYSTEM} run {SCHEDULER} --image=busybox {disguise} -- sh -c 'echo own; sleep 999'", 3)
        for value, count in (("=true", 3), ("-", 1)):
            await learner.do(f"kubectl annotate namespace kube-system kajitori.io/mirror-pods{value}", 3)
            assert len(await rows(learner)) == count
            assert await learner.do(f"{SYSTEM} logs {SCHEDULER}") == "own\n"


async def test_a_rejected_mirror_pod_is_retried(learner):
    await learner.do(f"{SYSTEM} create quota none --hard=pods=0; sleep 2; {SYSTEM} delete pods --all", 5)
    assert await rows(learner) == {}
    await learner.do(f"{SYSTEM} delete quota none", 60)
    assert len(await rows(learner)) == 3


async def test_etcdctl_shows_the_revisions_of_the_api_and_writes_nothing(learner):
    version = "-o jsonpath={.metadata.resourceVersion}"
    created = int(await learner.do(f"kubectl create configmap a {version}"))
    changed = int(await learner.do(f"kubectl create configmap ab >/dev/null; kubectl label cm a x=y {version}"))
    for words in (f"del {KEY}", f"put {KEY} x", "get", f"get {KEY} --rev=999999", f"watch {KEY} --keys-only"):
        assert (await learner.enter(f"etcdctl {words}")).code, words
    [record] = json.loads(await learner.do(f"etcdctl get {KEY} -w json"))["kvs"]
    assert (record["create_revision"], record["mod_revision"]) == (created, changed)
    assert await learner.do(f"etcdctl get {KEY} --prefix --keys-only") == f"{KEY}\n\n{KEY}b\n\n"
    assert "labels" not in await learner.do(f"etcdctl get {KEY} --rev={created}")
    assert KEY in (await learner.enter("etcdctl get /registry/configmaps/default/a")).err
    await learner.do("kubectl delete configmap a")
    events = (await learner.enter(f"timeout 1 etcdctl watch {KEY} --rev={created}")).out
    assert events.splitlines()[::3] == ["PUT", "PUT", "DELETE"]


async def test_kubectl_logs_requests_from_level_6_and_bodies_from_level_8(learner):
    for flag, has_request, has_body in (("-v=5", False, False), ("-v 6", True, False), ("--v 8", True, True)):
        result = await learner.enter(f"kubectl {flag} get namespace default -o name")
        assert result.out == "namespace/default\n"
        assert ('url="/api/v1/namespaces/default" status="200 OK"' in result.err) == has_request
        assert ("Response Body" in result.err) == has_body


async def test_the_application_outlives_the_api_server_but_not_its_node(learner):
    await learner.do("""kubectl run web --image=nginx --overrides='{"spec": {"nodeName": "simulated-2"}}'""", 3)
    await learner.do("kubectl expose pod web --port 80; kubectl create ingress web --rule 'web.localhost/*=web:80'", 3)
    await learner.do("kajitori component stop apiserver", 120)
    assert (await learner.enter("kubectl get pods")).code
    assert "component start apiserver" in (await learner.enter("kajitori status")).out
    await learner.do("curl -f http://web.localhost/; kajitori component start apiserver", 5)
    await learner.do("kubectl wait --for=condition=Ready pod/web; kajitori component stop node simulated-2", 1)
    for question in ("", "pod/web"):
        assert "component start node simulated-2" in (await learner.enter(f"kajitori why {question}")).out
    await learner.clock.advance(60)
    assert (await learner.enter("curl -f http://web.localhost/")).code
    assert "NotReady" in await learner.do("kubectl get node simulated-2")
    await learner.do("kajitori component start node simulated-2", 30)
    await learner.do("curl -f http://web.localhost/")
