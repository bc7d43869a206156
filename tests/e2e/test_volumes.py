"""The default StorageClass and the kubelet's directories, as real containers see them."""

from collections.abc import Iterator

import pytest

from tests.support.cluster.own_namespace import Space, container, namespace, obj, pod, template
from tools.harness.cluster import ROOT, Cluster
from tools.harness.named_cluster import NamedCluster

pytestmark = pytest.mark.e2e


@pytest.fixture(scope="module")
def space(notes: Cluster) -> Iterator[Space]:
    with namespace(notes, "volumes") as found:
        yield found


def with_claim(name: str, **spec: object) -> tuple[dict[str, object], dict[str, object]]:
    wanted = {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "16Mi"}}, **spec}
    main = container(volumeMounts=[{"name": "data", "mountPath": "/data"}])
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
    return obj("PersistentVolumeClaim", name, spec=wanted), pod(name, main, volumes=volumes)


@pytest.mark.parametrize("volume_type", ["hostPath", "local"])
def test_a_sized_volume_is_limited_cloned_restored_and_expanded(space: Space, volume_type: str) -> None:
    fields = {"parameters": {"enforceSize": "true", "volumeType": volume_type}, "allowVolumeExpansion": True}
    space.apply(obj("StorageClass", "sized", "storage.k8s.io/v1", provisioner="kajitori.io/local-path", **fields))
    first = with_claim("first", storageClassName="sized")
    space.apply(*first)
    space.ready("first")
    fill = "head -c 20M /dev/zero 2>&1 > /data/big; rm /data/big"
    assert "No space left" in space.sh("first", f"echo kept > /data/file; {fill}")
    space.apply(*with_claim("clone", dataSource={"kind": "PersistentVolumeClaim", "name": "first"}))
    space.ready("clone")
    assert space.sh("clone", "cat /data/file") == "kept"
    group, source = "snapshot.storage.k8s.io", {"persistentVolumeClaimName": "first"}
    space.apply(obj("VolumeSnapshot", "before", f"{group}/v1", spec={"source": source}))
    space.apply(*with_claim("restored", dataSource={"apiGroup": group, "kind": "VolumeSnapshot", "name": "before"}))
    space.ready("restored")
    assert space.sh("restored", "cat /data/file") == "kept"
    space.kubectl("patch", "pvc", "first", "-p", '{"spec": {"resources": {"requests": {"storage": "64Mi"}}}}')
    space.kubectl("delete", "pod", "first", "--grace-period=1")
    space.apply(first[1])
    space.until("pvc", "first", "status.capacity.storage", "64Mi")
    space.ready("first")
    assert space.sh("first", f"cat /data/file; {fill}") == "kept"
    assert volume_type in space.get("pv", space.get("pvc", "first")["spec"]["volumeName"])["spec"]
    space.delete("pods,pvc,volumesnapshots", "--all")
    space.delete("storageclass", "sized")


def test_only_the_first_pod_of_a_local_volume_gives_it_to_its_group(space: Space) -> None:
    claim, database = with_claim("private")
    database["spec"]["securityContext"] = {"fsGroup": 2000}
    space.apply(claim, database)
    space.ready("private")
    space.sh("private", "mkdir /data/tables; chmod 00700 /data/tables")
    space.apply(obj("Pod", "reader", spec=database["spec"] | {"securityContext": {"fsGroup": 3000}}))
    space.ready("reader")
    assert space.sh("reader", "stat -c '%g %a' /data /data/tables").split() == ["2000", "2777", "2000", "700"]
    space.event("pod/reader", "AlreadyMountedVolume")
    space.kubectl("patch", "pvc", "private", "-p", '{"spec": {"resources": {"requests": {"storage": "64Mi"}}}}')
    space.until("pvc", "private", "status.capacity.storage", "64Mi")
    assert "VolumeResizeFailed" not in space.events("pod/private")


def test_mounts_propagate_below_the_kubelets_directory(space: Space, cluster: NamedCluster) -> None:
    mount = {"name": "plugins", "mountPath": "/plugins", "mountPropagation": "Bidirectional"}
    main = container(volumeMounts=[mount], securityContext={"privileged": True, "runAsUser": 0})
    volumes = [{"name": "plugins", "hostPath": {"path": "/var/lib/kubelet/plugins", "type": "Directory"}}]
    space.apply(pod("driver", main, volumes=volumes))
    node = space.ready("driver")["spec"]["nodeName"]
    point = space.cluster.data_dir / "nodes" / node / "kubelet/plugins/example"
    on_node = (*cluster.inside("mount"), "sh", "-ec")
    cluster.run(*on_node, "mkdir $0; mount -t tmpfs tmpfs $0; echo seen > $0/file", str(point))
    assert space.sh("driver", "cat /plugins/example/file") == "seen"
    cluster.run(*on_node, "umount $0", str(point))


@pytest.mark.parametrize("adviser", ["restore", "move-claim.sh"])
def test_the_printed_commands_stop_a_stateful_set_and_delete_no_claim(
    space: Space, notes: Cluster, adviser: str
) -> None:
    name = adviser.partition(".")[0]
    main = container(volumeMounts=[{"name": "data", "mountPath": "/data"}])
    wanted = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "16Mi"}}}
    spec = {
        "replicas": 2,
        "podManagementPolicy": "Parallel",
        "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete", "whenDeleted": "Delete"},
        "selector": {"matchLabels": {"app": name}},
        "template": template({"app": name}, main),
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": wanted}],
    }
    space.apply(obj("StatefulSet", name, "apps/v1", spec=spec))
    space.until("statefulset", name, "status.readyReplicas", "2")
    before = space.get("statefulset", name)["spec"]
    space.sh(f"{name}-1", "echo only copy > /data/rows")
    as_owner = ("env", f"KUBECONFIG={notes.data_dir / 'kubeconfig'}")
    if adviser == "restore":
        source = notes.data_dir / "volumes" / space.get("pvc", f"data-{name}-1")["spec"]["volumeName"]
        command = ("kajitori", "restore", str(source), "--claim", f"volumes/data-{name}-0")
    else:
        command = (str(ROOT / "examples" / adviser), "volumes", f"data-{name}-0", "node-1")
    said = notes.run(*as_owner, *command, check=False).stderr
    assert "uses the claim" in said
    stop, wait, start = (line for line in said.splitlines() if line.startswith("  kubectl"))
    notes.run(*as_owner, "sh", "-ec", f"{stop}\n{wait}")
    space.gone("pod", f"{name}-1")
    notes.run(*as_owner, "sh", "-ec", start)
    space.until("statefulset", name, "status.readyReplicas", "2")
    assert space.sh(f"{name}-1", "cat /data/rows") == "only copy"
    assert space.get("statefulset", name)["spec"] == before
    space.delete("statefulset", name)
