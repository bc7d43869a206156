"""Compiles the mutations of a MutatingAdmissionPolicy and applies them to an object (KEP-3962).

Import it only when a policy matches, because it loads the expression language.
"""

from collections.abc import Iterator
from copy import deepcopy
from typing import Any

from kajitori.api.cel.costs import OBJECT_LIMIT
from kajitori.api.cel.json_values import plain
from kajitori.api.cel.mutation import misnamed
from kajitori.api.cel.values import Opaque, StructValue
from kajitori.api.errors import InternalError, ServiceUnavailable, StatusError
from kajitori.api.expressions.compiled import MUTATED, PATCHES, Composition, Expression, compile_expression
from kajitori.api.expressions.evaluation import OutOfBudget
from kajitori.api.meta import Object
from kajitori.api.patch import json_patch, typed
from kajitori.api.patch.configuration import undeclared
from kajitori.api.patch.rejections import not_registered
from kajitori.api.resource import Resource
from kajitori.api.schema import Undecodable, conform
from kajitori.api.schema.nodes import ANY, LIST, MAP, STRUCT, Node
from kajitori.api.schema.structural import resource_node
from kajitori.apiserver.admission.conditions import Conditions
from kajitori.apiserver.admission.evaluation_context import EvaluationContext
from kajitori.apiserver.admission.evaluator import Evaluator

_FIELDS = {"ApplyConfiguration": ("applyConfiguration", MUTATED), "JSONPatch": ("jsonPatch", PATCHES)}


class MutationFailed(Exception):
    """A mutation cannot be applied. failurePolicy decides whether that is ignored."""


class MutationRules:
    def __init__(self, spec: Object) -> None:
        variables = Composition(params=spec.get("paramKind") is not None).declare_all(spec.get("variables") or ())
        self._own = variables.compiled
        self.conditions: Conditions | None = None
        if conditions := spec.get("matchConditions"):
            may_fail = spec.get("failurePolicy") == "Ignore"
            self.conditions = Conditions(conditions, may_fail=may_fail, composition=variables)
        environment = variables.environment(patches=True)
        self.mutations: list[tuple[str, Expression]] = []
        for mutation in spec.get("mutations") or ():
            field, gives = _FIELDS[mutation["patchType"]]
            expression = compile_expression(mutation[field]["expression"], environment, gives)
            self.mutations.append((mutation["patchType"], expression))

    async def mutated(self, number: int, inputs: EvaluationContext, kind: Resource) -> Object:
        """Returns the object after mutation `number`, with defaults. Raises MutationFailed or StatusError."""
        assert inputs.object is not None
        if inputs.request.document is None and not kind.definition and kind.schema is None:
            what = _shown(kind)
            delay = (
                "There can be a delay between when CustomResourceDefinitions are created and when they are available."
            )
            raise ServiceUnavailable(f"Resource kind {what} not found. {delay}")
        patch_type, expression = self.mutations[number]
        if expression.error:
            raise MutationFailed(expression.error)
        try:
            outcome = await Evaluator(inputs, self._own, OBJECT_LIMIT).of(expression)
        except OutOfBudget as error:
            raise MutationFailed(str(error)) from error
        if outcome.error:
            raise MutationFailed(outcome.error)
        obj = deepcopy(inputs.object)  # it may share its spec with the stored object
        if patch_type == "ApplyConfiguration":
            result = _applied(obj, outcome.value, kind, described=_is_described(inputs))
        else:
            result = _patched(obj, outcome.value, kind)
        if kind.default is not None:
            kind.default(result)
        return result


def _is_described(inputs: EvaluationContext) -> bool:
    """Whether upstream has a schema for the object's kind in its group and version. It has none for bodies of
    subresources that belong to another group, such as a Scale or an Eviction, nor for the options of a connection."""
    document = inputs.request.document
    return document is None or (bool(document.definition) and document.group == inputs.request.resource.group)


def _applied(obj: Object, value: Any, kind: Resource, *, described: bool = True) -> Object:
    """Merges like server-side apply, but without recording ownership."""
    if problems := list(misnamed(value)):
        raise MutationFailed("type mismatch: " + "\n".join(problems))
    config = {**plain(value), "kind": kind.kind, "apiVersion": kind.api_version}
    untyped = "error applying patch: failed to convert patch object to typed object: "
    if not described:
        raise MutationFailed(f"{untyped}no corresponding type for {_shown(kind)}")
    node = resource_node(kind)
    if problems := undeclared(node, config) or list(_nulls(node, config, "")):
        raise MutationFailed(f"{untyped}{_listed(problems)}")
    if atomic := list(_atomic(node, config, "")):
        why = f"may not mutate atomic arrays, maps or structs: {', '.join(atomic)}"
        raise MutationFailed(f"error applying patch: invalid ApplyConfiguration: {why}")
    try:
        merged: Object = typed.merge(node, obj, config)
        conform(kind, merged)
    except (StatusError, typed.InvalidList) as error:
        why = error.message if isinstance(error, StatusError) else str(error)
        raise MutationFailed(f"error applying patch: failed to merge patch: {why}") from error
    return merged


def _listed(problems: list[str]) -> str:
    return problems[0] if len(problems) == 1 else "errors:\n" + "".join(f"  {problem}\n" for problem in problems)


def _shown(kind: Resource) -> str:
    return f"{kind.group}/{kind.version}, Kind={kind.kind}"


def _nulls(node: Node, value: Any, path: str) -> Iterator[str]:
    """Errors for nulls where a map or a list is required. In CEL a null is a value of its own, not an absent one."""
    if value is None and node.kind in (STRUCT, MAP, LIST):
        yield f"{path}: expected {'list' if node.kind == LIST else 'map'}, got &{{NULL_VALUE}}"
    elif isinstance(value, dict):
        for name, each in value.items():
            yield from _nulls(typed.child_of(node, name), each, f"{path}.{name}")


def _atomic(node: Node, value: Any, path: str) -> Iterator[str]:
    """Paths of the configuration that are atomic, which means that a manager owns them as a whole."""
    if isinstance(value, dict) and node.kind in (STRUCT, MAP, ANY):
        if node.atomic:
            yield path
        for name, each in value.items():
            yield from _atomic(typed.child_of(node, name), each, f"{path}.{name}")
    elif isinstance(value, list) and node.kind in (LIST, ANY):
        if node.list_type not in ("map", "set"):
            yield path
        element = node.element or Node(ANY)
        for index, each in enumerate(value):
            yield from _atomic(element, each, f"{path}[{index}]")


def _patched(obj: Object, value: Any, kind: Resource) -> Object:
    operations = []
    for each in value:
        made = each.get("value")
        if problems := list(misnamed(made, made.name)) if isinstance(made, StructValue) else []:
            raise MutationFailed("type mismatch: " + "\n".join(problems))
        if isinstance(made, Opaque):
            why = f"type conversion error from '{type(made).__name__}' to '*structpb.Value'"
            raise MutationFailed(f"JSONPath valueExpression evaluated to a type that could not marshal to JSON: {why}")
        operations.append({"op": "", "path": "", **plain(each)})
    try:
        changed = json_patch.apply(obj, operations)
    except json_patch.TestFailed:
        return obj
    except json_patch.Inapplicable as error:
        raise MutationFailed(f"JSON Patch: {error.why}") from error
    except StatusError as error:
        raise MutationFailed(f"JSON Patch: {error.message}") from error
    if (named := changed.get("kind")) != kind.kind and named:
        raise InternalError.of(not_registered(named, kind.api_version))
    try:
        unknown = conform(kind, changed)
    except Undecodable as error:
        raise InternalError.of(error.why) from error
    except StatusError as error:
        raise InternalError.of(error.message) from error
    if unknown:
        listed = ", ".join(f'unknown field "{path}"' for path in unknown)
        raise InternalError.of(f"strict decoding error: {listed}")
    return changed
