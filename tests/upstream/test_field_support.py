"""`field_support.yaml` agrees with the schemas and the feature gates."""

from pathlib import Path

import yaml

import kajitori.upstream
from kajitori.api.registry import BUILTIN
from kajitori.api.schema.definitions import definitions
from kajitori.upstream.gates import gates
from tools.upstream.api_types import served_definitions

TABLE = yaml.load(Path(kajitori.upstream.__file__).with_name("field_support.yaml").read_text(), yaml.CSafeLoader)
LISTED = [
    (f"io.k8s.{definition}.{field}", support)
    for definition, classes in TABLE.items()
    for support, fields in classes.items()
    for field in fields.split()
]


def test_every_field_of_every_served_kind_is_listed_once():
    schemas = {name: definitions()[name].get("properties", {}) for name in served_definitions()}
    fields = {
        f"{name}.{field}"
        for name, properties in schemas.items()
        for field in properties
        if not (name.endswith("List") and "items" in properties)
    }
    listed = [field for field, _ in LISTED]
    assert sorted(fields - set(listed)) == [], "add these fields as docs/internals/upgrading-kubernetes.md describes"
    assert sorted(listed) == sorted(fields)
    assert {support for _, support in LISTED} == {"implemented", "gated", "stored"}


def test_the_generators_cover_every_served_kind():
    stored = {(resource.stored_as or resource).definition for resource in BUILTIN}
    assert {name for name in stored if name in definitions()} <= set(served_definitions())


def test_a_field_is_listed_as_gated_while_one_of_its_gates_is_off():
    support = dict(LISTED)
    off = {field for gate in gates().values() if not gate.default for field in gate.fields} & support.keys()
    on = {field for gate in gates().values() if gate.default for field in gate.fields} & support.keys() - off
    assert {support[field] for field in off} == {"gated"}
    assert [field for field in on if support[field] == "gated"] == []


def test_no_resource_is_served_while_its_gate_is_off():
    guarded = {resource for gate in gates().values() if not gate.default for resource in gate.resources}
    assert guarded and not guarded & {resource.qualified_name for resource in BUILTIN}


def test_a_gate_has_the_stage_and_default_of_the_given_version():
    facts = [
        (gate.stage, gate.default, gate.locked)
        for gate in (gates(minor)["InPlacePodVerticalScaling"] for minor in (32, 34, 35))
    ]
    assert facts == [("Alpha", False, False), ("Beta", True, False), ("GA", True, True)]
    assert "GenericWorkload" not in gates(34)
