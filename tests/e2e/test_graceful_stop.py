"""`down` lets real pods save their data."""

import pytest

from tests.support.cluster.one_node import IMAGE, busybox_archive
from tests.support.cluster.own_namespace import Space, obj, pod
from tools.harness.cluster import Cluster

pytestmark = pytest.mark.e2e

SERVE = (
    "mkdir -p /tmp/cgi-bin; printf '#!/bin/sh\\necho http >> /data/saved; echo\\n' > /tmp/cgi-bin/save; "
    "chmod +x /tmp/cgi-bin/save; trap exit TERM; httpd -f -p 8080 -h /tmp & wait"
)


def test_down_runs_hooks_on_a_further_node_although_a_policy_denies_all_traffic(new_cluster: Cluster) -> None:
    new_cluster.up("--nodes=2", "--disable=ingress")
    new_cluster.kajitori("image", "load", str(busybox_archive()))
    common = {"image": IMAGE, "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    server = {
        "name": "server",
        "command": ["sh", "-c", SERVE],
        "ports": [{"name": "admin", "containerPort": 8080}],
        "readinessProbe": {"tcpSocket": {"port": "admin"}, "periodSeconds": 1},
        "lifecycle": {"preStop": {"httpGet": {"port": "admin", "path": "/cgi-bin/save"}}},
    }
    worker = {
        "name": "worker",
        "command": ["sh", "-c", "trap exit TERM; sleep 9999 & wait"],
        "lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", "echo exec >> /data/saved"]}}},
    }
    volumes = [{"name": "data", "emptyDir": {}}]
    space = Space(new_cluster, "default")
    space.apply(
        obj("NetworkPolicy", "deny", "networking.k8s.io/v1", spec={"podSelector": {}}),
        pod(
            "db", common | server, common | worker, nodeName="node-2", terminationGracePeriodSeconds=60, volumes=volumes
        ),
    )
    space.ready("db")
    report = new_cluster.kajitori("down").stderr
    assert "preStop failed" not in report and "killed" not in report
    (saved,) = new_cluster.data_dir.glob("nodes/node-2/kubelet/pods/*/volumes/*/data/saved")
    assert sorted(saved.read_text().split()) == ["exec", "http"]
