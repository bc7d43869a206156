"""The fixture that `kajitori.testing` provides, as users use it."""

import pytest

from tools.harness.cluster import ROOT, TIMEOUT

pytest_plugins = ["pytester"]
pytestmark = pytest.mark.slow


def test_an_application_becomes_available_on_simulated_nodes(pytester: pytest.Pytester) -> None:
    # In a process of its own, because the shared cluster stays the default cluster until pytest ends.
    pytester.makepyfile(f"""
        def test_application(kubeconfig, shared_cluster):
            def kubectl(*arguments):
                return shared_cluster.kubectl("--kubeconfig", str(kubeconfig), *arguments)

            kubectl("apply", "-f", "{ROOT / "examples" / "hello" / "app.yaml"}")
            kubectl("rollout", "status", "deployment/hello", "{TIMEOUT}")
            nodes = kubectl("get", "pods", "-o", "jsonpath={{.items[*].spec.nodeName}}").split()
            assert sorted(nodes) == ["simulated-1", "simulated-2", "simulated-3"]
    """)
    pytester.runpytest_subprocess("-p", "kajitori.testing.fixtures").assert_outcomes(passed=1)
