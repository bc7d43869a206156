"""Expressions that select devices (KEP-4381): `device.attributes["gpu.example.com"].model == "a"`.

An attribute is a string, a number, a boolean or a version; its type is only known at evaluation. Sizes are bounded by
the limits of ResourceSlices. Source: CELDeviceSelector of resource.k8s.io/v1.
"""

from dataclasses import replace
from functools import cache, lru_cache
from typing import Any

from kajitori.api.cel import types
from kajitori.api.cel.environment import Environment
from kajitori.api.cel.errors import CompileError, EvaluationError
from kajitori.api.cel.estimates import estimate
from kajitori.api.cel.kubernetes import kubernetes_environment
from kajitori.api.cel.library.kubernetes import Quantity, parse_semver
from kajitori.api.cel.program import Program, compile
from kajitori.api.cel.types import Declared, Field, Type, map_of, opaque
from kajitori.api.field_errors import FieldError, forbidden, invalid, too_long
from kajitori.api.meta import Object
from kajitori.api.values.quantity import int64_scale, parse

_EXPRESSION_BYTES_MAX, _COST_MAX = 10 * 1024, 1_000_000
_ENTRIES_MAX, _DOMAIN_BYTES_MAX, _NAME_BYTES_MAX, _VALUE_BYTES_MAX = 32, 63, 32, 64
_GIVES = (types.BOOL, types.ANY)


def _by_name(value: Declared, name_bytes_max: int) -> Declared:
    name = Declared(types.STRING, name_bytes_max)
    return Declared(map_of(types.STRING, value.type), _ENTRIES_MAX, key=name, element=value)


def _by_domain(value: Declared) -> Declared:
    return _by_name(_by_name(value, _NAME_BYTES_MAX), _DOMAIN_BYTES_MAX)


_FIELDS = {
    "driver": Declared(types.STRING, _DOMAIN_BYTES_MAX),
    "attributes": _by_domain(Declared(types.ANY, _VALUE_BYTES_MAX)),
    "capacity": _by_domain(Declared(opaque("kubernetes.Quantity"))),
    "allowMultipleAllocations": Declared(types.BOOL, 1),
}
DEVICE = Declared(
    Type("object", "kubernetes.DRADevice"), fields={name: Field(each, name) for name, each in _FIELDS.items()}
)


@cache
def _environment() -> Environment:
    return replace(kubernetes_environment({"device": DEVICE}), binding=True)


def selector_error(path: str, source: str) -> FieldError | None:
    """The error for an expression at a path; None if it is valid."""
    if len(source.encode()) > _EXPRESSION_BYTES_MAX:
        return too_long(path, "", _EXPRESSION_BYTES_MAX)
    try:
        program = compile(source, _environment())
    except CompileError as error:
        return invalid(path, source, f"compilation failed: {error}")
    if program.type not in _GIVES:
        return invalid(path, source, f"must evaluate to bool or the unknown type, not {_full_name(program.type)}")
    if estimate(program.tree, DEVICE).most > _COST_MAX:
        return forbidden(path, "too complex, exceeds cost limit")
    return None


class _ByDomain(dict[str, dict[str, Any]]):
    """An unknown domain is an empty map, so that a selector can test for an attribute of any driver."""

    def __missing__(self, domain: str) -> dict[str, Any]:
        return {}


def device_variable(driver: str, device: Object) -> dict[str, Any]:
    """The value of `device` for an entry of a ResourceSlice."""
    attributes, capacity = _ByDomain(), _ByDomain()
    for name, attribute in (device.get("attributes") or {}).items():
        domain, _, short = name.rpartition("/")
        for kind, value in attribute.items():
            attributes.setdefault(domain or driver, {})[short] = parse_semver(value) if kind == "version" else value
    for name, entry in (device.get("capacity") or {}).items():
        domain, _, short = name.rpartition("/")
        capacity.setdefault(domain or driver, {})[short] = Quantity(
            parse(entry["value"]), int64_scale(str(entry["value"]).strip())
        )
    shared = bool(device.get("allowMultipleAllocations"))
    return {"driver": driver, "attributes": attributes, "capacity": capacity, "allowMultipleAllocations": shared}


@lru_cache(maxsize=256)
def _program(source: str) -> Program:
    return compile(source, _environment())


def evaluate_selector(source: str, device: dict[str, Any]) -> tuple[bool, int]:
    """Whether the expression selects the device, and the cost of finding out. Raises CelError."""
    result = _program(source).run({"device": device}, _COST_MAX)
    if result.error is not None:
        raise result.error
    if not isinstance(result.value, bool):
        raise EvaluationError(f"CEL result {result.value} could not be converted to bool")
    return result.value, result.cost + result.work


def _full_name(found: Type) -> str:
    """The type's name in upstream's runtime, which differs from the checker's for `any`."""
    if found == types.ANY:
        return "google.protobuf.Any"
    if found.kind in ("list", "map"):
        return f"{found.kind}({', '.join(map(_full_name, found.parameters))})"
    return str(found)
