"""`why` names generated mistakes in an application that logs nothing. `./run judge` tries many more."""

import pytest
import yaml

from tests.support.cluster.one_node import busybox_archive
from tools.harness.cluster import LIMIT_S, ROOT, TIMEOUT, eventually
from tools.judge.mistakes import draw_mistakes
from tools.judge.score import grade_findings
from tools.judge.trial import Bench

pytestmark = pytest.mark.e2e

KIOSK = list(yaml.safe_load_all((ROOT / "tools/judge/kiosk.yaml").read_text()))
CHECK = "kubectl -n $NAMESPACE exec deployment/counter -- /www/cgi-bin/buy | grep -q paid"


@pytest.fixture(scope="module")
def bench(cluster):
    cluster.kajitori("image", "load", str(busybox_archive()))
    return Bench(cluster.environment | {"KUBECONFIG": str(cluster.data_dir / "kubeconfig")}, CHECK, LIMIT_S)


def test_the_healthy_application_has_no_finding(bench):
    with bench.deploy(KIOSK) as namespace:
        assert bench.wait_until_working(namespace)
        assert bench.scan("kajitori why", namespace) == []


@pytest.mark.parametrize("seed", [6, 12, 18])
def test_the_first_finding_names_the_mistake(cluster, bench, seed):
    """With these seeds, all pods become ready, and only a request shows the mistake."""
    mistake = draw_mistakes(KIOSK, seed)[0]
    with bench.deploy(mistake.apply(KIOSK)) as namespace:
        cluster.kubectl("wait", "-n", namespace, "--for=condition=Available", "deployments", "--all", TIMEOUT)

        def request_and_scan():
            assert not bench.is_working(namespace), mistake
            return bench.scan("kajitori why", namespace)

        findings = eventually(request_and_scan, f"a finding for {mistake}")
        assert str(grade_findings(findings, mistake)) == "named", (str(mistake), findings)
        bench.repair(namespace, mistake)
        eventually(lambda: bench.is_working(namespace) and not bench.scan("kajitori why", namespace), "the repair")
