"""Draws mutants with mutmut's operators.

Every statement in a function is equally likely, and then every operator that applies to it. So a long call, which has
dozens of mutants that only crash, counts no more than a condition. Log calls and annotations are left alone.
"""

import ast
import difflib
import random
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

import libcst
from libcst.metadata import MetadataWrapper, PositionProvider
from mutmut.mutation.mutators import mutation_operators


@dataclass(frozen=True)
class Mutant:
    module: Path
    lines: range
    source: str
    difference: str


@dataclass(frozen=True)
class Statement:
    module: Path
    function: range
    lines: range
    """Without the body of a compound statement."""


def draw_mutants(root: Path, modules: Iterable[Path], seed: int) -> Iterator[Mutant]:
    """At most one for each statement, in random order."""
    generator = random.Random(seed)
    statements = [each for module in modules for each in _list_statements(root, module)]
    generator.shuffle(statements)
    for statement in statements:
        if mutant := _mutate_statement(root, statement, generator):
            yield mutant


def _list_statements(root: Path, module: Path) -> Iterator[Statement]:
    for function in _list_functions(ast.parse((root / module).read_text())):
        for node in ast.walk(function):
            if isinstance(node, ast.stmt) and _is_mutable(node):
                body = [node.cases[0].pattern] if isinstance(node, ast.Match) else getattr(node, "body", None)
                lines = range(node.lineno, body[0].lineno) if body else _get_lines(node)
                yield Statement(module, _get_lines(function), lines)


def _list_functions(parent: ast.Module | ast.ClassDef) -> Iterator[ast.stmt]:
    for node in parent.body:
        if isinstance(node, ast.ClassDef):
            yield from _list_functions(node)
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            yield node


def _get_lines(node: ast.stmt) -> range:
    return range(node.lineno, (node.end_lineno or node.lineno) + 1)


def _is_mutable(node: ast.stmt) -> bool:
    match node:
        case ast.Expr(ast.Constant() | ast.Call(ast.Attribute(ast.Name("log" | "_log" | "logger")))):
            return False
    return not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)


def _walk(node: libcst.CSTNode) -> Iterator[libcst.CSTNode]:
    if not isinstance(node, libcst.Annotation):
        yield node
        for child in node.children:
            yield from _walk(child)


def _mutate_statement(root: Path, statement: Statement, generator: random.Random) -> Mutant | None:
    """Only the function is parsed, below one line that allows its indentation: libcst is slow."""
    lines = (root / statement.module).read_text().splitlines(keepends=True)
    span = slice(statement.function.start - 1, statement.function.stop - 1)
    heading = "class _:\n" if lines[span.start].startswith(" ") else "pass\n"
    tree = libcst.parse_module(heading + "".join(lines[span]))
    positions = MetadataWrapper(tree, unsafe_skip_copy=True).resolve(PositionProvider)
    by_operator: dict[str, list[tuple[libcst.CSTNode, libcst.CSTNode]]] = {}
    for node in _walk(tree.body[-1]):
        if node in positions and positions[node].start.line + span.start - 1 in statement.lines:
            for kind, name, operator in mutation_operators:
                for changed in operator(node) if isinstance(node, kind) else ():
                    by_operator.setdefault(name.partition(".")[0], []).append((node, changed))
    if not by_operator:
        return None
    mutated = tree.deep_replace(*generator.choice(generator.choice(list(by_operator.values()))))
    function = tree.code_for_node(mutated).splitlines(keepends=True)[1:]
    difference = "".join(line for line in difflib.ndiff(lines[span], function) if line[0] in "+-")
    lines[span] = function
    return Mutant(statement.module, statement.lines, "".join(lines), difference)
