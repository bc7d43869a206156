"""The pytest fixtures for clusters, as tests of others use them."""

import pytest

from kajitori.testing.pool import ClusterPool

pytestmark = pytest.mark.slow

pytest_plugins = ["pytester"]

MANY = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: caches.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: caches, kind: Cache}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
---
{apiVersion: example.com/v1, kind: Cache, metadata: {name: mine}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: many}
spec:
  replicas: 12
  selector: {matchLabels: {app: many}}
  template: {metadata: {labels: {app: many}}, spec: {containers: [{name: web, image: "web:1"}]}}
"""


def test_a_failed_test_reports_events_and_changes(pytester: pytest.Pytester):
    pytester.makeconftest('pytest_plugins = ["kajitori.testing.fixtures"]')
    pytester.makepyfile("""
        import os
        from pathlib import Path

        import pytest

        def test_broken(cluster, chaos):
            cluster.inject_faults({"on": "^LIST", "answer": 500})
            assert os.environ["KUBECONFIG"] == str(cluster.kubeconfig)
            cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "left"}, "data": {"a": "b"}})
            rules = {"rules.yaml": "pods: [{logs: no database}]"}
            metadata = {"name": "simulated-pods", "namespace": "kube-system"}
            cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": rules})
            spec = {"containers": [{"name": "main", "image": "i"}]}
            cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": spec})
            cluster.until("pod", "web", "Ready")
            cluster.apply(Path("many.yaml"))
            cluster.until("deployment", "many", "Available")
            cluster.kubectl("apply", "-f", "secret.yaml")
            cluster.apply(Path("invalid-secret.yaml"))

        @pytest.fixture
        def operator(cluster):
            cluster.until("pod", "operator", "Ready", within_s=0)

        @pytest.mark.cluster(2)
        def test_without_its_operator(operator):
            pass
    """)
    secret = "{apiVersion: v1, kind: Secret, metadata: {name: %s}, stringData: {password: hunter2}}"
    pytester.makefile(".yaml", many=MANY, secret=secret % "db", **{"invalid-secret": secret % "DB"})
    result = pytester.runpytest_subprocess(
        "-p",
        "no:cacheprovider",
        "--cluster-seed=7",
        "-Werror",
        "-Wdefault::kajitori.testing.observed.UnusedFaultWarning",
        "--showlocals",
    )
    result.assert_outcomes(failed=1, errors=1)
    result.stdout.no_fnmatch_line("*ResourceWarning*")
    result.stdout.fnmatch_lines(
        [
            "*ERROR at setup of test_without_its_operator*",
            "*cluster: events*",
            "*RegisteredNode*simulated-2*",
            "*FAILURES*",
            "*cluster: events*",
            "*RegisteredNode*",
            "fired 0 times: {'on': '^LIST', 'answer': 500}",
            "default/web:",
            "no database",
            "*changes since*",
            "+++ Cache default/mine",
            "+++ ConfigMap default/left",
            "+++ Secret default/db",
            "+  password: <redacted>",
            "+++ Deployment default/many",
            "+++ Pod default/many-*",
            "*UnusedFaultWarning: these fault rules never fired*LIST*",
        ]
    )
    assert "hunter2" not in result.stdout.str() and "aHVudGVyMg" not in result.stdout.str()


def test_no_client_reaches_another_cluster_in_any_scope(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch):
    pytester.makepyfile("""
        import asyncio, multiprocessing, os, subprocess, sys, time
        from pathlib import Path

        import kr8s, lightkube, pytest
        from kubernetes import client, config
        from kubernetes.aio import client as aio_client, config as aio_config

        config.load_kube_config()
        EARLY, BEFORE = client.CoreV1Api(), dict(os.environ)

        def check(cluster):
            server = cluster.client.access.server
            assert "KUBERNETES_SERVICE_HOST" not in os.environ and "HELM_KUBEAPISERVER" not in os.environ
            assert client.CoreV1Api().api_client.configuration.host == server
            config.load_config()
            assert client.Configuration.get_default_copy().host == server
            asyncio.run(aio_config.load_kube_config())
            assert aio_client.Configuration.get_default_copy().host == server
            assert lightkube.Client().config.cluster.server == server
            assert lightkube.Client(trust_env=False).config.cluster.server == server
            KEPT.append(kr8s.api())
            assert KEPT[-1].auth.server == server

        KEPT = []

        @pytest.fixture
        def unaware():
            return os.environ["KUBECONFIG"]

        def test_own(unaware, cluster, cluster_pool):
            assert unaware == str(cluster.kubeconfig)
            with cluster_pool.cluster():
                check(cluster)
            with pytest.raises(Exception, match="the API server of another cluster, not the test's"):
                EARLY.list_namespace()
            kajitori = Path(sys.executable).parent / "kajitori"
            assert cluster.client.access.server in subprocess.getoutput(f"{kajitori} kubectl config view")

        def test_afterwards():
            assert os.environ | {"PYTEST_CURRENT_TEST": ""} == BEFORE | {"PYTEST_CURRENT_TEST": ""}
            assert client.Configuration.get_default_copy().host == EARLY.api_client.configuration.host

        @pytest.fixture(scope="session")
        def operator(shared_cluster):
            check(shared_cluster)
            yield
            check(shared_cluster)

        class TestTogether:
            @pytest.fixture(scope="class")
            @classmethod
            def cluster(cls, cluster_pool):
                with cluster_pool.cluster() as found:
                    yield found

            def test_of_the_class(self, cluster):
                check(cluster)

            def test_shared(self, operator, shared_cluster):
                check(shared_cluster)

            def test_of_the_class_again(self, cluster):
                check(cluster)
                multiprocessing.get_context("fork").Process(target=time.sleep, args=(600,), daemon=True).start()
    """)
    with ClusterPool() as cluster_pool, cluster_pool.cluster() as other:
        for name, value in other.environment.items():
            monkeypatch.setenv(name, value)
        monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
        monkeypatch.setenv("KUBERNETES_SERVICE_PORT", other.client.access.server.rpartition(":")[2])
        monkeypatch.setenv("HELM_KUBEAPISERVER", other.client.access.server)
        pytester.runpytest_subprocess("-p", "kajitori.testing.fixtures").assert_outcomes(passed=5)


def test_a_test_can_be_parametrized_over_versions(pytester: pytest.Pytester):
    pytester.makeconftest('pytest_plugins = ["kajitori.testing.fixtures"]')
    pytester.makepyfile("""
        import pytest

        def minor(cluster):
            return cluster.client.request("GET", "/version")["minor"]

        @pytest.mark.parametrize("kubernetes_version", ["1.34", "1.37"])
        def test_each(cluster, kubernetes_version):
            assert f"1.{minor(cluster)}" == kubernetes_version

        @pytest.mark.cluster(kubernetes_version="1.36", feature_gates="GenericWorkload=true")
        def test_marked(cluster):
            assert cluster.client.request("GET", "/apis/scheduling.k8s.io/v1alpha2/podgroups")["items"] == []

        def test_option(cluster):
            assert minor(cluster) == "35"
    """)
    pytester.runpytest_subprocess("--cluster-version=1.35").assert_outcomes(passed=4)
