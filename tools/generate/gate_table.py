"""Prints the table of feature gates for `docs/reference/kubernetes-versions.md`."""

import sys

from kajitori.configuration.feature_gates import is_switchable
from kajitori.upstream.gate_support import IMPLEMENTED, INTERNAL, MISSING
from kajitori.upstream.gates import gates
from kajitori.upstream.release import MAJOR, PATCHES, RELEASES
from kajitori.upstream.switchable import SWITCHABLE


def _cell(name: str, minor: int) -> str:
    if (gate := gates(minor).get(name)) is None:
        return ""
    state = "on" if gate.default else "off"
    return state if is_switchable(name, minor) else f"always {state}"


def markdown() -> str:
    rows = [[f"`{name}`", *(_cell(name, minor) for minor in PATCHES)] for name in sorted(SWITCHABLE, key=str.lower)]
    return _table(["gate", *RELEASES], rows)


def classes_markdown() -> str:
    """The table of all gates that are on by default in some version, with the missing ones first."""
    rows = [
        [f"`{name}`", _versions(name), f"{kind}: {MISSING[name]}" if name in MISSING else kind]
        for kind, names in (("**missing**", set(MISSING)), ("implemented", IMPLEMENTED), ("internal", INTERNAL))
        for name in sorted(names, key=str.lower)
    ]
    return _table(["gate", "on by default in", "class"], rows)


def _versions(name: str) -> str:
    on = [f"{MAJOR}.{minor}" for minor in PATCHES if (gate := gates(minor).get(name)) and gate.default]
    return "all" if len(on) == len(PATCHES) else ", ".join(on)


def _table(header: list[str], rows: list[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in (header, ["---"] * len(header), *rows))


if __name__ == "__main__":
    print(classes_markdown() if sys.argv[1:] == ["classes"] else markdown())
