"""Finds misspelt fields in a lesson's expression, which an evaluation takes for work that is not done yet.

CEL's own type check would reject lessons that work, so this only follows paths through the schemas. A value whose
schema is not known, such as a custom resource, may have any field.
"""

from collections.abc import Mapping
from difflib import get_close_matches

from kajitori.api.cel import ast
from kajitori.api.kinds.core import POD
from kajitori.api.resource import Resource
from kajitori.api.schema.nodes import ANY, INT32, LIST, MAP, STRING, STRUCT, Field, Node, node_of

WORKLOADS = ("deployments", "replicasets", "statefulsets", "daemonsets")
"""The variables whose objects also have the fields `readyPods` and `rolledOut`."""
_UNKNOWN = Node(ANY)
_RESPONSE = Node(
    STRUCT, "a response", {"status": Field(Node(INT32)), "body": Field(Node(STRING)), "pod": Field(Node(STRING))}
)
_Scope = Mapping[str, Node]


def find_unknown_fields(tree: ast.Node, kinds: Mapping[str, Resource]) -> list[str]:
    """Returns a message for each. `kinds` are the variables that map names to objects."""
    scope = {name: Node(MAP, element=node_of(kind.definition)) for name, kind in kinds.items() if kind.definition}
    pods = Node(LIST, element=node_of(POD.definition))
    scope |= {"readyPods": pods, "responses": Node(LIST, element=_RESPONSE)}
    for name in kinds.keys() & WORKLOADS:
        own = node_of(kinds[name].definition)
        fields = {**own.fields, "readyPods": Field(pods), "rolledOut": Field(_UNKNOWN)}
        scope[name] = Node(MAP, element=Node(STRUCT, own.definition, fields))
    walk = _Walk()
    walk.visit(tree, scope)
    return list(dict.fromkeys(walk.messages))


class _Walk:
    """Each method returns the schema of an expression's value."""

    def __init__(self) -> None:
        self.messages: list[str] = []

    def visit(self, node: ast.Node, scope: _Scope) -> Node:
        match node:
            case ast.Ident():
                return scope.get(node.name, _UNKNOWN)
            case ast.Select():
                return self._select(self.visit(node.operand, scope), node.name)
            case ast.Call():
                return self._visit_call(node, scope)
            case ast.Fold():
                return self._visit_loop(node, scope)
            case ast.Bind():
                return self.visit(node.body, {**scope, node.name: self.visit(node.value, scope)})
            case ast.ListOf():
                return Node(LIST, element=_common([self.visit(each, scope) for each in node.elements]))
            case ast.MapOf():
                return Node(MAP, element=_common([self.visit(each.value, scope) for each in node.entries]))
        return _UNKNOWN

    def _select(self, parent: Node, name: str) -> Node:
        if parent.kind == LIST:
            self.messages.append(f"unknown field `{name}` in a list: select an item first, for example with [0]")
            return _UNKNOWN
        if (child := parent.child(name)) is None and parent.kind != ANY:
            owner = parent.definition.rpartition(".")[2] or f"a value of the type {parent.kind}"
            similar = get_close_matches(name, parent.fields, 1)
            advice = f": did you mean `{similar[0]}`?" if similar else ""
            self.messages.append(f"unknown field `{name}` in {owner}{advice}")
        return child or _UNKNOWN

    def _visit_call(self, call: ast.Call, scope: _Scope) -> Node:
        operands = [self.visit(each, scope) for each in call.operands]
        if call.function in ("_[_]", "_[?_]"):
            if isinstance(key := call.args[1], ast.Literal) and isinstance(key.value, str):
                return self._select(operands[0], key.value)
            return operands[0].element or _UNKNOWN
        if call.function in ("orValue", "value"):
            return operands[0]
        if call.function in ("_+_", "_?_:_") and all(each.kind == LIST for each in operands[-2:]):
            return Node(LIST, element=_common([each.element for each in operands[-2:] if each.element]))
        return _UNKNOWN

    def _visit_loop(self, loop: ast.Fold, scope: _Scope) -> Node:
        items = self.visit(loop.range, scope)
        inner = {**scope, loop.accumulator: self.visit(loop.start, scope)}
        inner[loop.variable] = Node(STRING) if items.kind == MAP else _UNKNOWN
        if loop.variable2 or items.kind == LIST:
            inner[loop.variable2 or loop.variable] = items.element or _UNKNOWN
        return self.visit(loop.step, inner)


def _common(schemas: list[Node]) -> Node | None:
    """The schema of a collection's items; None if it is empty."""
    return _UNKNOWN if len(set(schemas)) > 1 else next(iter(schemas), None)
