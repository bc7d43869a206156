"""The compiled predicate agrees with the validation that words the errors."""

import random
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.schema.compiled_validation import compile_predicate
from kajitori.api.schema.structural_validation import validate

SCALARS = (None, True, 0, 1, 2, -1, 2**31, 2**63, 1.0, 1.5, "", "a", "b", "abc", "1.2.3.4")
KEYWORDS: dict[str, dict[str, tuple[Any, ...]]] = {
    "string": {
        "minLength": (0, 1, 2),
        "maxLength": (0, 2),
        "pattern": ("^a", "("),
        "format": ("ipv4", "unknown"),
        "enum": (["a", "b"], ["", 1]),
    },
    "integer": {
        "minimum": (0, 1.0, 0.5, -(2**40)),
        "maximum": (1, 1.5, 2**40),
        "exclusiveMinimum": (True, False),
        "multipleOf": (2,),
        "format": ("int32", "int64"),
        "enum": ([1, 2],),
    },
    "number": {"maximum": (1,)},
    "boolean": {"enum": ([True],)},
    "array": {"minItems": (1,), "maxItems": (0, 2), "x-kubernetes-list-type": ("set", "map", "atomic")},
    "object": {"minProperties": (1,), "maxProperties": (1,), "required": (["a"],)},
}
OF_ALL_TYPES = {
    "nullable": (True,),
    "x-kubernetes-int-or-string": (True,),
    "not": ({"enum": ["a", 1]},),
    "oneOf": ([{"required": ["a"]}, {"required": ["b"]}],),
}


def random_schema(rng: random.Random, depth: int) -> Object:
    kind = rng.choice(list(KEYWORDS)[: None if depth else 4])
    schema: Object = {"type": kind}
    for keywords, probability in ((KEYWORDS[kind], 0.3), (OF_ALL_TYPES, 0.07)):
        schema |= {name: rng.choice(values) for name, values in keywords.items() if rng.random() < probability}
    if kind == "array":
        schema |= {"items": random_schema(rng, depth - 1), "x-kubernetes-list-map-keys": ["a"]}
    elif kind == "object" and rng.random() < 0.3:
        schema["additionalProperties"] = random_schema(rng, depth - 1)
    elif kind == "object":
        schema["properties"] = {name: random_schema(rng, depth - 1) for name in "ab"}
    return schema


def random_value(rng: random.Random, schema: Object) -> Any:
    """Mostly of the schema's type."""
    if rng.random() < 0.1:
        return rng.choice((*SCALARS, [], {}))
    if schema["type"] == "array":
        return [random_value(rng, schema["items"]) for _ in range(rng.randrange(4))]
    if schema["type"] == "object":
        children = schema.get("properties") or dict.fromkeys("abc", schema["additionalProperties"])
        return {name: random_value(rng, child) for name, child in children.items() if rng.random() < 0.7}
    wanted = {"string": str, "integer": int, "number": float, "boolean": bool}[schema["type"]]
    return rng.choice([value for value in SCALARS if type(value) is wanted])


def test_predicate_accepts_exactly_the_values_without_errors() -> None:
    rng, verdicts = random.Random(1), []
    for _ in range(1500):
        schema = random_schema(rng, 2)
        is_valid = compile_predicate(schema)
        for value in [random_value(rng, schema) for _ in range(10)]:
            verdicts.append(is_valid(value))
            assert verdicts[-1] == (not validate(schema, value)), (schema, value)
    assert 0.3 < sum(verdicts) / len(verdicts) < 0.7
