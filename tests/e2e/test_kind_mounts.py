"""Mounts have the effects that they have in kind."""

import json

import pytest

from kajitori.app.settings.node_options import NAME_LENGTH_MAX
from tests.support.cluster.one_node import IMAGE, busybox_archive
from tests.support.cluster.own_namespace import obj
from tools.harness.cluster import TIMEOUT, eventually

pytestmark = pytest.mark.e2e

NODE = "n" * NAME_LENGTH_MAX


def pod(name, script, volume, **mount):
    mounts = [{"name": "v", "mountPath": "/v", **mount}]
    container = {
        "name": "main",
        "image": IMAGE,
        "imagePullPolicy": "Never",
        "command": ["sh", "-c", script],
        "volumeMounts": mounts,
    }
    return obj(
        "Pod", name, spec={"containers": [container], "volumes": [{"name": "v", **volume}], "restartPolicy": "Never"}
    )


def test_claims_static_pods_and_read_only_mounts(new_cluster, tmp_path):
    def create(document):
        new_cluster.kubectl("create", "-f", "-", stdin=json.dumps(document))

    def use_claim(name, script, **more):
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}, **more}
        create(obj("PersistentVolumeClaim", name, spec=spec))
        create(pod(name, script, {"persistentVolumeClaim": {"claimName": name}}))
        new_cluster.kubectl("wait", f"pod/{name}", "--for=jsonpath={.status.phase}=Succeeded", TIMEOUT)

    (kept := tmp_path / "kept").mkdir()
    (source := tmp_path / "source").mkdir()
    (tmp_path / "pod.json").write_text(json.dumps(pod("static", "true", {"emptyDir": {}})))
    new_cluster.up(
        "--disable=ingress,dns",
        f"--node-name={NODE}",
        f"--mount={kept}:/var/local-path-provisioner",
        f"--mount={source}:/src:ro",
        f"--mount={tmp_path}/pod.json:/etc/kubernetes/manifests/pod.json",
    )
    new_cluster.kajitori("image", "load", str(busybox_archive()))
    create(pod("sub-path", "true", {"hostPath": {"path": "/src"}}, subPath="new"))
    use_claim("first", "echo rows > /v/table")
    use_claim("clone", "echo more >> /v/table", dataSource={"kind": "PersistentVolumeClaim", "name": "first"})
    eventually(lambda: "in a read-only mount" in new_cluster.kubectl("get", "events"), "the rejected subPath")
    eventually(lambda: new_cluster.kubectl("get", "pod", f"static-{NODE}", check=False), "the static pod")
    new_cluster.kubectl("delete", "pod/first", "pvc/first")
    eventually(lambda: len(list(kept.iterdir())) == 1, "the deletion of the first claim's data")
    new_cluster.down("--purge", "--yes")
    assert [file.read_text() for file in kept.glob("pvc-*_default_clone/table")] == ["rows\nmore\n"]
    assert not list(source.iterdir())
