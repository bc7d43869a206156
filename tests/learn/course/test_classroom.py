"""Starting, checking and ending lessons."""

from functools import partial
from pathlib import Path

import pytest

from kajitori.api.errors import BadRequest, Conflict, Forbidden
from kajitori.api.kinds import core, networking
from kajitori.api.objects.pods import is_ready
from kajitori.apiserver import wiring
from kajitori.dashboard.course import Course
from kajitori.dashboard.params import Params
from kajitori.learn.course import classroom
from kajitori.learn.course.catalogue import built_in
from kajitori.learn.course.lesson import read_lesson
from tests.support.course import learning
from tests.support.lessons import CHECK, lesson_text

pytestmark = pytest.mark.sweep

RULES = "pods:\n- cpu: 1\n  labels:\n    app: mine\n"


def named(kind, name, **more):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **more}


async def test_a_lesson_leaves_nothing_behind_and_keeps_what_was_there(monkeypatch):
    # A test cluster has no built-in IngressClass. Here, a deleted one would be restored.
    monkeypatch.setattr(wiring, "SecurityConfig", partial(wiring.SecurityConfig, has_ingress=False))
    async with learning() as learner:
        client = learner.client
        assert (await client.list(networking.INGRESS_CLASS)).items == []
        await client.create(
            core.CONFIG_MAP, named("ConfigMap", "simulated-pods", data={"rules.yaml": RULES}), "kube-system"
        )
        first = await learner.start("deployments")
        assert len((await client.list(networking.INGRESS_CLASS)).items) == 1
        assert await learner.start("deployments") not in ("", first)
        own = {"key": "mine", "effect": "PreferNoSchedule"}
        metadata = {"labels": {"lesson/a": "", "mine": ""}, "annotations": {classroom.FAILURE: "NotReady"}}
        spec = {"unschedulable": True, "taints": [own, own | {"key": "lesson/a"}]}
        await client.patch(core.NODE, "simulated-1", {"metadata": metadata, "spec": spec})
        await learner.call("endLesson")
        assert (await learner.call("lesson", lesson="deployments"))["run"] == ""
        await learner.clock.advance(20)
        node = await client.get(core.NODE, "simulated-1")
        assert node["spec"]["taints"] == [own] and "unschedulable" not in node["spec"]
        assert {"lesson/a", "mine"} & node["metadata"]["labels"].keys() == {"mine"}
        assert (await client.get(core.CONFIG_MAP, "simulated-pods", "kube-system"))["data"]["rules.yaml"] == RULES
        assert (await client.list(networking.INGRESS_CLASS)).items == []
        assert (await client.list(core.NAMESPACE, label_selector=classroom.LABEL)).items == []


async def test_a_lesson_does_not_start_where_it_could_do_harm():
    role = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": "a"}}
    async with learning([read_lesson(Path("a.yaml"), lesson_text(setup=[role]))]) as learner:
        with pytest.raises(BadRequest, match=r"a\.yaml: setup: ClusterRole .* is no namespaced kind"):
            await learner.start("a")
        with pytest.raises(BadRequest, match="3 etcd members"):
            await learner.start("raft")
        await learner.client.create(core.NAMESPACE, named("Namespace", "lesson-pods"))
        with pytest.raises(Conflict, match="is not that of a lesson"):
            await learner.start("pods")
        await learner.client.create(core.NODE, named("Node", "real"))
        with pytest.raises(BadRequest, match="all simulated"):
            await learner.start("cluster")


async def test_checks_report_a_teachers_mistakes_and_accept_full_width_and_quotes():
    costly = "[1,2,3,4,5,6,7,8,9,10].all(a, " * 7 + "true" + ")" * 7
    expressions = ("pods.absent.spec.nodeName == ''", "size(nodes)", "nodes + 1 == 2", costly)
    checks = [{"text": "Nodes", "input": "size(nodes)"}, *(CHECK | {"expression": each} for each in expressions)]
    async with learning([read_lesson(Path("a.yaml"), lesson_text({"checks": checks}))]) as learner:
        await learner.start("a")
        result = await learner.call("checkStep", lesson="a", inputs=["\u3000'\uff13'"])
        assert result["met"] == [True, False, False, False, False] and not result["done"]
        for error, part in zip(result["errors"], ("not true or false", "no such overload", "cost limit"), strict=True):
            assert part in str(error)


async def test_the_dashboard_runs_no_scoring_function(tmp_path):
    source = f"open({str(tmp_path / 'ran')!r}, 'w')"
    with pytest.raises(Forbidden, match="only in the playground"):
        await Course().calls["installScoring"](None, Params({"lesson": built_in()[7].name, "source": source}))
    assert not (tmp_path / "ran").exists()


async def test_a_lesson_starts_without_the_bindings_loops_taints_and_deleted_nodes_of_the_one_before():
    async with learning() as learner:
        bind = "kubectl create clusterrolebinding {} --clusterrole=view --serviceaccount=lesson-rbac:{} {}".format
        await learner.do(bind("earlier", "own", "") + "; kubectl taint node simulated-2 own:NoSchedule", wait_s=2)
        await learner.start("rbac")
        await learner.do(f"{bind('only', 'monitor', '')}; {bind('shared', 'monitor', '--user=ada')}")
        await learner.do("while true; do kubectl create configmap c$RANDOM -n default; sleep 1; done > /dev/null &")
        await learner.do(
            "kubectl taint node simulated-2 gpu:NoExecute; kubectl delete node simulated-1 simulated-3", 60
        )
        assert (await learner.call("lesson", lesson="replicasets"))["missing"] == ""
        await learner.start("replicasets")
        written = await learner.do("kubectl get configmaps -n default -o name", wait_s=60)
        assert await learner.do("kubectl get configmaps -n default -o name") == written
        subjects = (
            "kubectl get clusterrolebinding earlier only shared --ignore-not-found -o jsonpath={..subjects[*].name}"
        )
        assert await learner.do(subjects) == "own ada"
        assert await learner.do("kubectl get nodes -o jsonpath={..taints[*].key}") == "own"
        await learner.do("kubectl create deployment web --image=nginx --replicas=4", wait_s=10)
        pods = (await learner.client.list(core.POD, "lesson-replicasets")).items
        assert {each["spec"]["nodeName"] for each in pods if is_ready(each)} == {"simulated-1", "simulated-3"}
        assert "control-plane" in await learner.do("kubectl get node simulated-1")


async def test_a_lesson_starts_with_the_built_in_cluster_roles_and_without_running_docker_containers():
    async with learning() as learner:
        await learner.start("pods")
        await learner.do("kubectl delete clusterrole view; docker run -d -p 8080:80 --name own nginx")
        await learner.start("rbac")
        await learner.clock.advance(1)
        assert (
            await learner.do("kubectl auth can-i list pods --as=system:serviceaccount:lesson-rbac:reports") == "yes\n"
        )
        assert await learner.do("kubectl get clusterrole view -o name")
        assert await learner.do("docker ps -q") == "" and await learner.do("docker ps -aq")
