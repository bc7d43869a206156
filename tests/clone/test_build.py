"""The stored objects of a copy, and its report."""

import base64
import gzip
import json

import pytest

from kajitori.api.yaml_documents import load_yaml_documents
from kajitori.apiserver.authn.pki_files import ensure
from kajitori.clone.build import build_copy
from kajitori.clone.files import read_dump
from kajitori.clone.source import CloneError
from kajitori.why.facts.certificates import certificate_problem
from tests.support.clone import DUMP, NOW_S, managed, stored

MANIFEST = """
apiVersion: v1
kind: Secret
metadata: {name: db, annotations: {copy: hunter2}}
stringData: {password: hunter2, user: db}
---
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: Service
  metadata: {name: web, annotations: {removed-by-hand: hunter2}}
  spec: {ports: [{port: 80, nodePort: 31337}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: deleted-by-hand}
data: {password: hunter2}
"""


def b64(data):
    return base64.b64encode(data).decode()


def secret(name, **fields):
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": "shop"}, **fields}


def helm_record(revision, status, kind="Secret", payload=None):
    release = {
        **{"name": "shop", "namespace": "shop", "version": revision, "manifest": MANIFEST, "future": "hunter2"},
        "info": {"status": status, "notes": "hunter2", "description": "hunter2"},
        "chart": {"metadata": {"name": "shop", "version": "1.0.0"}, "values": {"a": "hunter2"}, "files": ["hunter2"]},
        "config": {"password": "hunter2"},
        "hooks": [{"manifest": "hunter2"}],
    }
    text = b64(payload or gzip.compress(json.dumps(release).encode()))
    record = secret(f"sh.helm.release.v1.shop.v{revision}", kind=kind)
    record["metadata"]["labels"] = {"owner": "helm", "name": "shop", "status": status}
    return record | {"data": {"release": b64(text.encode()) if kind == "Secret" else text}}


def test_no_value_of_a_secret_and_no_real_address_is_stored_or_reported():
    copy = managed(
        secret("plain", stringData={"a": "hunter2"}),
        secret("broken", data={"a": "hunter2!"}),
        secret("wrong-type", data="hunter2"),
        secret("token", type="bootstrap.kubernetes.io/token", stringData={"token-secret": "hunter2"}),
        secret("pull", type="kubernetes.io/dockerconfigjson", data={".dockerconfigjson": b64(b"hunter2")}),
    )
    everything = b"".join(record.value for record in copy.records) + copy.report.text().encode()
    assert [text for text in (b"hunter2", b"aHVudGVyMg", b"192.0.2.", b"2001:db8") if text in everything] == []
    assert {name: each["data"] for name, each in stored(copy, "Secret").items()} == {
        "broken": {"a": "cmVkYWN0ZWQ="},
        "db": {"password": b64(b"redacted")},
        "plain": {"a": b64(b"redacted")},
        "pull": {".dockerconfigjson": b64(b'{"auths":{}}')},
    }


def test_a_replaced_certificate_has_the_same_names_and_lifetime(tmp_path):
    pair = ensure(tmp_path, ["shop.example.com"], NOW_S).serving
    real = secret("tls", type="kubernetes.io/tls", data={"tls.crt": b64(pair.certificate), "tls.key": b64(pair.key)})
    copied = stored(managed(real), "Secret")["tls"]
    assert not set(copied["data"].values()) & set(real["data"].values())
    for host, now_s in (("shop.example.com", NOW_S), ("other.example.com", NOW_S), ("shop.example.com", NOW_S * 2)):
        assert certificate_problem(copied, [host], now_s) == certificate_problem(real, [host], now_s)


@pytest.mark.parametrize("kind", ["Secret", "ConfigMap"])
def test_a_helm_release_keeps_only_what_the_copied_objects_show(kind):
    copy = managed(
        helm_record(8, "superseded", kind), helm_record(9, "deployed", kind), helm_record(10, "failed", kind)
    )
    records = {name: each for name, each in stored(copy, kind).items() if name.startswith("sh.helm")}
    assert list(records) == ["sh.helm.release.v1.shop.v9", "sh.helm.release.v1.shop.v10"]
    text = records["sh.helm.release.v1.shop.v9"]["data"]["release"]
    document = gzip.decompress(base64.b64decode(base64.b64decode(text) if kind == "Secret" else text))
    assert b"hunter2" not in document
    release = json.loads(document)
    assert (release["version"], release["info"]) == (9, {"status": "deployed"})
    db, web = load_yaml_documents(release["manifest"])
    assert db["stringData"] == dict.fromkeys(("password", "user"), b64(b"redacted"))
    assert web["metadata"]["annotations"] == {"removed-by-hand": "redacted"}
    assert web["spec"] == {"ports": [{"port": 80, "nodePort": 0}]}


@pytest.mark.parametrize("payload", [b"hunter2", b"\x1f\x8bhunter2", b"[]", b'{"manifest": "- hunter2"}'])
def test_a_helm_release_that_cannot_be_decoded_is_left_out(payload):
    copy = managed(helm_record(1, "deployed", "ConfigMap", payload))
    assert stored(copy, "ConfigMap") == {}
    assert "could not be decoded\n  ConfigMap shop/sh.helm.release.v1.shop.v1\n" in copy.report.text()


def test_the_report_names_each_object_with_its_reason():
    text = managed().report.text()
    for expected in (
        "would call real servers\n  ValidatingWebhookConfiguration guard\n  APIService v1beta1.metrics.k8s.io\n",
        "  PodSecurityPolicy removed: policy/v1beta1\n",
        "  Deployment shop/web: spec.template.spec.futureField\n",
        "  CustomResourceDefinition queues.example.com: serves only v2\n",
        "  Node a-1: karpenter.sh/termination\n",
        "are not replaced\n  Pod shop/orders-0: Queue orders\n  Pod shop/unread-0: Queue unread\n",
        "  ServiceAccount shop/web\n  PriorityClass important\n",
    ):
        assert expected in text
    assert "changed: CronJobs are suspended (1 CronJob)" in list(managed().report.summary())


def test_an_empty_selector_of_an_old_budget_still_selects_nothing():
    assert stored(managed(), "PodDisruptionBudget")["nothing"]["spec"] == {"maxUnavailable": 0}


def test_a_secret_that_is_missing_from_those_that_were_read_gets_no_stand_in():
    assert list(stored(managed(secret("other"), without=("Secret",)), "Secret")) == ["other"]
    assert list(stored(managed(without=("Secret",)), "Secret")["db"]["data"]) == ["password"]


@pytest.mark.parametrize(
    ("kind", "name", "fields"),
    [
        ("Deployment", "bad", {}),
        ("Deployment", "bad", {"spec": {"replicas": "many"}}),
        ("Pod", "bad", {"spec": {}}),
        ("ConfigMap", "a/b", {}),
        ("ConfigMap", "bad", {"data": {"a": "x" * (2 << 20)}}),
        ("CustomResourceDefinition", "bad", {"spec": {}}),
    ],
)
def test_an_invalid_object_is_left_out(kind, name, fields):
    version = {"Deployment": "apps/v1", "CustomResourceDefinition": "apiextensions.k8s.io/v1"}.get(kind, "v1")
    copy = managed({"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields})
    assert name not in stored(copy, kind)
    assert "left out: invalid objects (1 " + kind in "".join(copy.report.summary())


def test_names_cannot_control_the_terminal():
    copy = managed({"apiVersion": "x/v1", "kind": "\x1b[2J", "metadata": {"name": "a\nb"}})
    assert "\x1b" not in "".join(copy.report.summary())
    assert "[2J a b: x/v1\n" in copy.report.text()


def test_a_source_needs_nodes_with_names_of_their_own():
    with pytest.raises(CloneError, match="the dump has no nodes"):
        managed(without=("Node",))
    with pytest.raises(CloneError, match="already has a node a-1"):
        build_copy(read_dump(DUMP), NOW_S, other_nodes=["a-1"])
