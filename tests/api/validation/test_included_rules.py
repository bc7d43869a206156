"""The shortcuts that keep CEL out of an idle API server."""

from kajitori.api.gateway.definitions import definitions
from kajitori.api.schema.rules import RULES, has_only_immutability_rules
from kajitori.api.validation.custom_resources import validate_definition
from kajitori.api.validation.definition_schemas import root_schema
from kajitori.apiserver.customresources.validation import CustomValidation

FIXED = {"type": "string", RULES: [{"rule": "self == oldSelf"}]}


def schema_with(**parts):
    return {
        "type": "object",
        "properties": {name: {"type": "object", "properties": {"a": field}} for name, field in parts.items()},
    }


def test_the_rules_and_defaults_of_the_included_definitions_are_valid():
    for definition in definitions():
        for version in definition["spec"]["versions"]:
            assert list(root_schema("schema", version["schema"]["openAPIV3Schema"], [], status=True)) == []


def test_a_changed_rule_of_the_gateway_api_is_compiled():
    definition = next(definitions())
    for version in definition["spec"]["versions"]:
        version["schema"] = {"openAPIV3Schema": schema_with(spec={"type": "string", RULES: [{"rule": "self =="}]})}
    assert any("compilation failed" in error.detail for error in validate_definition(definition))


def test_only_immutability_within_the_spec_is_decided_without_cel():
    assert has_only_immutability_rules(schema_with(spec=FIXED))
    assert not has_only_immutability_rules(schema_with(spec=FIXED, status=FIXED))
    assert not has_only_immutability_rules(schema_with(spec={"type": "string", RULES: [{"rule": "self != ''"}]}))
    validation, old = CustomValidation(schema_with(spec=FIXED)), {"metadata": {}, "spec": {"a": "x"}}
    assert validation.validate(old) == validation.revalidate(old, old) == []
    assert [error.field for error in validation.revalidate({**old, "spec": {"a": "y"}}, old)] == ["spec.a"]
