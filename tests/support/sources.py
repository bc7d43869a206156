"""The product's functions, for rules that must also hold for code that no test names."""

import ast
from collections.abc import Iterator
from pathlib import Path

import kajitori

ROOT = Path(kajitori.__file__).parent


def find_functions(text: str, below: str = "") -> Iterator[tuple[str, ast.AST]]:
    """The functions and methods of the modules that contain a text, each with a name such as `kit/tar.py:pack`."""
    for path in sorted((ROOT / below).rglob("*.py")):
        if text in (source := path.read_text("utf-8")):
            for node in ast.walk(ast.parse(source)):
                if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
                    yield f"{path.relative_to(ROOT).as_posix()}:{node.name}", node
