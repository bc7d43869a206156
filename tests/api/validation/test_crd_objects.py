"""Whole CRDs, and what may change once they are established."""

from copy import deepcopy

import pytest

from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION
from kajitori.api.validation.structural_schemas import structural_errors

_ROOT = "spec.validation.openAPIV3Schema"


def definition(schema=None, **spec):
    version = {"name": "v1", "served": True, "storage": True}
    version["schema"] = {"openAPIV3Schema": {"type": "object"} if schema is None else schema}
    fields = {"group": "example.com", "scope": "Namespaced", "names": {"plural": "foos", "kind": "Foo"}}
    made = {"metadata": {"name": "foos.example.com", "uid": "u"}, "spec": {**fields, "versions": [version], **spec}}
    made = deepcopy(made)
    CUSTOM_RESOURCE_DEFINITION.default(made)
    CUSTOM_RESOURCE_DEFINITION.prepare_create(made)
    return made


def messages(found):
    return [f"{e.field}: {e.message}" for e in CUSTOM_RESOURCE_DEFINITION.validate(found)]


@pytest.mark.parametrize(
    ("schema", "expected"),
    [
        ({"type": "object", "properties": {"a": {"type": "integer"}}}, []),
        ({"type": "array", "items": {"type": "string"}}, [f'{_ROOT}.type: Invalid value: "array": must be object']),
        (
            {"type": "object", "properties": {"a": {}}},
            [f"{_ROOT}.properties[a].type: Required value: must not be empty for specified object fields"],
        ),
        ({"type": "object", "properties": {"a": {"x-kubernetes-int-or-string": True}}}, []),
        (
            {"type": "object", "properties": {"a": {"type": "array"}}},
            [f"{_ROOT}.properties[a].items: Required value: must be specified"],
        ),
        (
            {
                "type": "object",
                "properties": {"a": {"type": "array", "items": {"type": "object"}, "x-kubernetes-list-type": "map"}},
            },
            [f"{_ROOT}.properties[a].x-kubernetes-list-map-keys: Required value: must not be empty"],
        ),
    ],
)
def test_structural_schema(schema, expected):
    found = messages(definition(schema))
    assert len(found) == len(expected), found
    for message, beginning in zip(found, expected, strict=True):
        assert message.startswith(beginning), message


def test_crd_name_must_be_plural_dot_group():
    wrong = definition()
    wrong["metadata"]["name"] = "bars.example.com"
    assert messages(wrong) == [
        'metadata.name: Invalid value: "bars.example.com": must be spec.names.plural+"."+spec.group'
    ]


def test_crd_needs_one_storage_version_and_a_schema_for_each():
    wrong = definition()
    wrong["spec"]["versions"][0] |= {"storage": False, "schema": {}}
    found = "\n".join(messages(wrong))
    assert "spec.versions[0].schema.openAPIV3Schema: Required value" in found
    assert "must have exactly one version marked as storage version" in found


def test_kubernetes_groups_need_the_approval_annotation():
    wrong = definition(group="apps.k8s.io")
    wrong["metadata"]["name"] = "foos.apps.k8s.io"
    (found,) = messages(wrong)
    assert found.startswith("metadata.annotations[api-approved.kubernetes.io]: Required value: protected groups must")
    wrong["metadata"]["annotations"] = {"api-approved.kubernetes.io": "unapproved, for a test"}
    assert messages(wrong) == []


def test_established_crd_has_immutable_scope_and_kind():
    old = definition()
    old["status"]["conditions"] = [{"type": "Established", "status": "True"}]
    new = definition(scope="Cluster", names={"plural": "foos", "kind": "Bar"})
    found = CUSTOM_RESOURCE_DEFINITION.validate_update(new, old)
    assert [e.field for e in found] == ["spec.scope", "spec.names.kind"]


def test_crd_update_does_not_revalidate_the_name():
    kind, old = CUSTOM_RESOURCE_DEFINITION, definition()
    found = kind.validate_update(definition(group="other.example"), old)
    assert [e.field for e in found] == ["spec.group"]
    new = deepcopy(old)
    new["spec"]["versions"][0]["schema"] = {}
    new["status"] |= {"storedVersions": [], "acceptedNames": {"plural": "UP", "kind": "Same", "listKind": "Same"}}
    found = kind.validate_update_of("status")(new, old)
    assert [e.field for e in found] == ["status.acceptedNames.plural", "status.acceptedNames.listKind"]
    assert kind.revalidate(new, old) == []


def test_stored_version_cannot_be_removed():
    old = definition()
    renamed = [{**old["spec"]["versions"][0], "name": "v2"}]
    new = deepcopy(old) | {"spec": {**old["spec"], "versions": renamed}}
    CUSTOM_RESOURCE_DEFINITION.prepare_update(new, old)
    (found,) = messages(new)
    assert found.startswith('status.storedVersions[0]: Invalid value: "v1": missing from spec.versions')


@pytest.mark.parametrize("field", [{"pattern": "(?!a)"}, {"anyOf": [{"pattern": "(?!a)"}]}])
def test_a_pattern_that_go_cannot_compile_is_rejected(field):
    (error,) = structural_errors("schema", {"type": "object", "properties": {"a": {"type": "string", **field}}})
    assert error.field.endswith(".pattern")
    assert error.detail.startswith("must be a valid regular expression, but isn't: error parsing regexp:")
