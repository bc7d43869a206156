"""Diffs never show the data of Secrets."""

import json

from kajitori.app.commands.history import Change
from kajitori.client.blocking import Kind


def kind(name: str, api_version: str = "v1") -> Kind:
    return Kind(api_version, name, f"{name.lower()}s", True, frozenset(), frozenset())


def secret(**data: str) -> dict:
    applied = json.dumps({"data": data})
    annotations = {"kubectl.kubernetes.io/last-applied-configuration": applied, "meta.helm.sh/release-name": "shop"}
    return {"metadata": {"name": "db", "annotations": annotations}, "data": data}


def test_a_diff_names_the_keys_that_changed_without_their_values():
    old, new = secret(kept="VALUE0", changed="VALUE1"), secret(kept="VALUE0", changed="VALUE2", added="VALUE3")
    diff = Change(kind("Secret"), "default/db", old, new).diff()
    assert "VALUE" not in diff
    assert {"+  added: <redacted>", "+  changed: <redacted, changed>", "   kept: <redacted>"} <= {*diff.splitlines()}


def test_a_created_or_deleted_secret_is_shown_with_its_kind_and_without_values():
    for pair in ((None, secret(a="VALUE")), (secret(a="VALUE"), None)):
        diff = Change(kind("Secret"), "default/db", *pair).diff()
        assert "VALUE" not in diff and "kind: Secret" in diff and "release-name: shop" in diff


def test_a_secret_inside_another_object_is_redacted_but_a_reference_is_not():
    spec = {"manifests": [{"kind": "Secret", "stringData": {"a": "VALUE"}}], "ref": {"kind": "Secret", "name": "db"}}
    work = {"metadata": {"name": "w", "annotations": {"applied": json.dumps(spec)}}, "spec": spec}
    diff = Change(kind("Work", "example.com/v1"), "default/w", None, work).diff()
    assert "VALUE" not in diff and "name: db" in diff
