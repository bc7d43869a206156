"""Dumps in the layouts of support bundles, must-gather and `cluster-info dump`, also as archives."""

import gzip
import json
import shutil
import tarfile
import tracemalloc

import pytest
import yaml

from kajitori.api.times import parse_timestamp
from kajitori.clone.build import build_copy
from kajitori.clone.dump_text import LOG_BYTES_MAX
from kajitori.clone.files import read_dump
from kajitori.clone.source import CloneError
from kajitori.kit.files import replace_file
from tests.support.clone import stored

TIME, HIDDEN = "2024-05-06T07:08:09Z", "***HIDDEN***"
LOG = b'{"kind": "Pod"}\n\xff failed'


def core(kind, name, **fields):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": "shop", "uid": name}, **fields}


def listed(kind, *items):
    return {"apiVersion": "v1", "kind": f"{kind}List", "items": list(items)}


NODE = core("Node", "a", status={"conditions": [{"type": "Ready", "status": "True", "lastHeartbeatTime": TIME}]})
MOUNT = {"name": "v", "mountPath": "/a.conf", "subPath": "a.conf"}
SPEC = {
    "containers": [{"name": "c", "image": "web", "volumeMounts": [MOUNT]}],
    "volumes": [{"name": "v", "configMap": {"name": "settings"}}],
}
POD = core("Pod", "web", spec=SPEC, status={"phase": "Running"})
SECTION = b"==== START %b ====\n%b==== END %b ====\n" % (about := b"logs for container c of pod shop/web", LOG, about)
BUNDLE = {
    "cluster-resources/nodes.json": [{"metadata": NODE["metadata"], "status": NODE["status"]}],
    "cluster-resources/pods/shop.json": listed("Pod", POD),
    "cluster-resources/services/shop.json": [],
    "cluster-resources/configmaps/other.json": listed("ConfigMap"),
    "cluster-resources/configmaps-errors.json": {"shop": "configmaps is forbidden"},
    "cluster-resources/pods/logs/shop/web/c.log": LOG,
    "host-collectors/manifests/etcd.yaml": core("Pod", "etcd"),
}
MUST_GATHER = {
    "image/cluster-scoped-resources/core/nodes/a.yaml": NODE,
    "image/namespaces/shop/core/pods.yaml": listed("Pod", POD),
    "image/namespaces/shop/core/services.yaml": listed("Service") | {"items": None},
    "image/namespaces/shop/pods/web/web.yaml": POD,
    "image/namespaces/shop/pods/web/c/c/logs/current.log": b"2024-05-06T07:08:09.123456789Z " + LOG,
    "image/namespaces/shop/pods/web/c/c/logs/previous.log": b"",
    "image/static-pods/template.yaml": b"kind: Pod\n{{",
    "timestamp": b"",
}
CLUSTER_INFO = {
    "nodes.json": listed("Node", NODE),
    "shop/pods.json": listed("Pod", POD),
    "shop/services.json": listed("Service"),
    "shop/web/logs.txt": SECTION,
    "version.json": {"string": "v1.33.4"},
    "notes.yaml": b"{{",
}


def write(tmp_path, files, archive=None):
    for name, content in files.items():
        dump = yaml.safe_dump if name.endswith(".yaml") else json.dumps
        replace_file(tmp_path / "dump" / name, content if isinstance(content, bytes) else dump(content).encode())
    return tmp_path / (shutil.make_archive(tmp_path / "packed", archive, tmp_path, "dump") if archive else "dump")


@pytest.mark.parametrize("archive", [None, "tar", "gztar", "xztar", "zstdtar", "zip"])
@pytest.mark.parametrize("files", [BUNDLE, MUST_GATHER, CLUSTER_INFO])
def test_objects_logs_and_time_are_read_and_the_rest_is_counted(tmp_path, files, archive):
    source = read_dump(write(tmp_path, files, archive), with_logs=True)
    assert (source.objects, source.failed, len(source.skipped)) == ([NODE, POD], {}, 2)
    assert source.log("shop", "web", "c").removeprefix(b"2024-05-06T07:08:09.123456789Z ") == LOG
    assert source.log("shop", "web", "c", previous=True) is None
    assert [source.was_read(("", "Service"), namespace) for namespace in ("shop", "other")] == [True, False]
    assert source.time_s == parse_timestamp(TIME)


def test_the_standard_output_of_cluster_info_is_read(tmp_path):
    nodes, pods = (json.dumps(listed(obj["kind"], obj), indent=4).encode() + b"\n" for obj in (NODE, POD))
    (path := tmp_path / "dump.txt").write_bytes(nodes + SECTION + pods)
    source = read_dump(path, with_logs=True)
    assert (source.objects, source.log("shop", "web", "c")) == ([NODE, POD], LOG)
    assert not source.was_read(("", "Pod"), "other")
    path.write_bytes(nodes + SECTION[:-20])
    with pytest.raises(CloneError, match="ends in the middle"):
        read_dump(path)


def test_only_the_end_of_a_log_is_kept_and_links_are_not_followed(tmp_path):
    name = "cluster-resources/pods/logs/shop/web/c-previous.log"
    path = write(tmp_path, {name: b"line\n" * LOG_BYTES_MAX})
    (path / name).with_name("c.log").symlink_to(path / name)
    assert read_dump(path, with_logs=True).logs == {("shop", "web", "c", True): b"line\n" * (LOG_BYTES_MAX // 5)}


@pytest.mark.parametrize(
    "files",
    [
        BUNDLE | {"cluster-resources/pod-disruption-budgets/shop.json": b'{"items": [{"met'},
        BUNDLE | {"cluster-resources/pod-disruption-budgets-errors.json": {"shop": "context deadline exceeded"}},
        BUNDLE | {"cluster-resources/pod-disruption-budgets/shop.json": {"Items": [{"name": "a"}]}},
        MUST_GATHER | {"image/namespaces/shop/policy/poddisruptionbudgets.yaml": b"items: ["},
        CLUSTER_INFO | {"mine.yaml": b"items:\n- kind: PodDisruptionBudget\n  metadata: {"},
    ],
)
def test_a_damaged_list_is_not_skipped(tmp_path, files):
    with pytest.raises(CloneError, match="lacks objects of kind PodDisruptionBudget"):
        build_copy(read_dump(write(tmp_path, files)), 0)


def test_redacted_values_and_unread_namespaces_get_replacements(tmp_path):
    service = core("Service", "web", spec={"clusterIP": HIDDEN, "externalIPs": ["x.x.x.x"], "ports": [{"port": 80}]})
    files = {
        "cluster-resources/services/shop.yaml": yaml.safe_dump(service).replace("'", "").encode(),
        "cluster-resources/secrets/shop.json": [core("Secret", "key", data={"password": HIDDEN})],
    }
    copy = build_copy(read_dump(write(tmp_path, BUNDLE | files)), 0)
    (service,), (secret,), (stand_in,) = (stored(copy, kind).values() for kind in ("Service", "Secret", "ConfigMap"))
    assert (service["spec"]["clusterIPs"], service["spec"].get("externalIPs")) == (["10.96.0.2"], None)
    assert (list(secret["data"]), list(stand_in["data"])) == (["password"], ["a.conf"])


@pytest.mark.parametrize("archive", ["gztar", "zip"])
@pytest.mark.parametrize(
    "limit",
    [
        "kit.archives.ENTRIES_MAX",
        "kit.packed_files.UNPACKED_BYTES_MAX",
        "kit.packed_files.FILE_BYTES_MAX",
        "clone.files.KEPT_BYTES_MAX",
    ],
)
def test_an_archive_beyond_a_limit_is_rejected(tmp_path, monkeypatch, archive, limit):
    monkeypatch.setattr(f"kajitori.{limit}", 3)
    with pytest.raises(CloneError, match=r"(more|larger) than"):
        read_dump(write(tmp_path, BUNDLE, archive))


@pytest.mark.parametrize("archive", ["gztar", "zip", "gzip", ""])
def test_a_file_beyond_the_limit_is_rejected_before_it_is_in_memory(tmp_path, monkeypatch, archive):
    monkeypatch.setattr("kajitori.kit.packed_files.FILE_BYTES_MAX", 16 << 20)
    if archive == "gzip":
        (path := tmp_path / "pods.gz").write_bytes(gzip.compress(bytes(17 << 20), 1))
    else:
        path = write(tmp_path, {"pods.json": bytes(17 << 20)}, archive)
    tracemalloc.start()
    try:
        with pytest.raises(CloneError, match="larger than"):
            read_dump(path)
        assert tracemalloc.get_traced_memory()[1] < 8 << 20
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize(("archive", "end"), [("tar", 1536), ("gztar", -4), ("zip", -30)])
def test_a_truncated_archive_is_rejected(tmp_path, archive, end):
    path = write(tmp_path, BUNDLE, archive)
    path.write_bytes(path.read_bytes()[:end])
    with pytest.raises(CloneError, match="incomplete archive"):
        read_dump(path)


def test_a_huge_header_is_not_read_into_memory(tmp_path):
    with tarfile.open(tmp_path / "dump", "w:gz") as archive:
        archive.addfile(tarfile.TarInfo("a" * (2 << 20)))
    with pytest.raises(CloneError, match="header is longer than 1 MiB"):
        read_dump(tmp_path / "dump")
