"""Find sentences in comments and docstrings whose subject is missing, so that they must be read twice.

    python -m checks.prose [PATH ...]

Two habits are found: a sentence that begins with a bare "Who ..." or "What ..." clause, and a text that begins with
"Of", "By" or "As". Name the thing instead: "The key's owner renews it", not "Who owns the key renews it".
"""

import ast
import io
import re
import sys
import tokenize
from collections.abc import Iterator
from pathlib import Path

PLACES = ("src/kajitori", "bench", "checks", "harness", "verify", "tests", "examples")
_GENERATED = ("_pb2.py", "kms_api", "etcd_api")
_CLAUSE = re.compile(r"(?:^|[.:;] )((?:Who|What|Whoever) [a-z][^.?]*)(?=[.?]|$)")
_HEADLESS = re.compile(r"^(?:Of|By|As) [a-z]")


def texts_of(source: str) -> Iterator[tuple[int, str]]:
    """The line and the text of every docstring and of every block of comments."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant) and isinstance(node.value.value, str):
            yield node.lineno, " ".join(node.value.value.split())
    block: list[str] = []
    began = last = 0
    for token in tokenize.generate_tokens(io.StringIO(source).readline):
        if token.type != tokenize.COMMENT:
            continue
        line, text = token.start[0], token.string.lstrip("# ")
        if block and line == last + 1 and token.line.lstrip().startswith("#"):
            block.append(text)
        else:
            if block:
                yield began, " ".join(block)
            block, began = [text], line
        last = line
    if block:
        yield began, " ".join(block)


def faults_in(text: str) -> Iterator[str]:
    """The beginnings of the sentences to write anew. Questions may begin with who and what."""
    for found in _CLAUSE.finditer(text):
        if text[found.end() : found.end() + 1] != "?":
            yield found[1]
    if _HEADLESS.match(text):
        yield text


def main() -> int:
    places = [Path(place) for place in sys.argv[1:] or PLACES]
    files = sorted(file for place in places for file in ([place] if place.is_file() else place.rglob("*.py")))
    count = 0
    for file in files:
        if any(part in str(file) for part in _GENERATED):
            continue
        for line, text in texts_of(file.read_text()):
            for fault in faults_in(text):
                count += 1
                print(f"{file}:{line}: name the subject of: {fault[:90]}")
    if count:
        print(f"sentences without a subject: {count}; checks/prose.py shows how to write them", file=sys.stderr)
    return 1 if count else 0


if __name__ == "__main__":
    sys.exit(main())
