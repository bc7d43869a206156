"""`kajitori why` against upstream's control plane, whose programs are in the directory KAJITORI_UPSTREAM."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.why.catalogue.manifests import app, claim, doc, ingress
from tools.harness.cluster import eventually
from tools.harness.control_planes import upstream

PROGRAMS = os.environ.get("KAJITORI_UPSTREAM", "")
pytestmark = [pytest.mark.slow, pytest.mark.skipif(not PROGRAMS, reason="KAJITORI_UPSTREAM is not set")]

NODE = "status: {conditions: [{type: Ready, status: 'True'}], allocatable: {cpu: 4, memory: 8Gi, pods: 99}}"
BROKEN = [
    app(pod="serviceAccountName: runner, tolerations: [{operator: Exists}]", name="account"),
    app(name="tainted"),
    claim("storageClassName: gp2"),
    ingress(),
]
EXPECTED = {
    "creation-rejected/account",
    "unschedulable/no_fit",
    "unbound-claim/no_class",
    "ingress-controller/no_class",
    "backend-reference/absent",
}


def test_findings_and_fixes_need_no_journal_and_no_decision_records():
    with upstream(Path(PROGRAMS), schedules=True, controllers="*,-node-lifecycle-controller") as plane:

        def run(line, stdin=None):
            environment = {**os.environ, "KUBECONFIG": str(plane.kubeconfig)}
            return subprocess.run(line, shell=True, input=stdin, env=environment, capture_output=True, text=True)

        def why(words):
            done = run(f"{sys.executable} -m kajitori why {words} -o json")
            assert done.stdout, done.stderr
            return json.loads(done.stdout)

        def findings():
            return {f"{each['check']}/{each['case']}": each for each in why("-A")["findings"]}

        assert run("kubectl create -f -", json.dumps(doc("Node", "one", NODE))).returncode == 0
        assert run("kubectl taint node one node.kubernetes.io/not-ready- team=a:NoSchedule").returncode == 0
        assert findings() == {}
        assert run("kubectl create -f -", "\n".join(map(json.dumps, BROKEN))).returncode == 0
        eventually(lambda: findings().keys() == EXPECTED, "the findings")
        assert why("deploy/tainted")["state"] == why("can-i list pods --as jane")["state"] == "broken"
        for command in (
            why("can-i list pods --as jane")["causes"][0]["command"],
            "kubectl taint node one team-",
            *(e["command"] for e in findings().values()),
        ):
            assert run(command).returncode == 0, command
        eventually(lambda: why("can-i list pods --as jane")["ok"], "the permission")
        placed = "kubectl get pods --field-selector=spec.nodeName=one -o name"
        eventually(lambda: len(run(placed).stdout.split()) == 2, "a scheduled pod of both Deployments")
