"""Prints the table of feature gates for `docs/reference/kubernetes-versions.md`."""

from kajitori.configuration.feature_gates import is_switchable
from kajitori.upstream.gates import gates
from kajitori.upstream.release import PATCHES, RELEASES
from kajitori.upstream.switchable import SWITCHABLE


def _cell(name: str, minor: int) -> str:
    if (gate := gates(minor).get(name)) is None:
        return ""
    state = "on" if gate.default else "off"
    return state if is_switchable(name, minor) else f"always {state}"


def markdown() -> str:
    rows = [[f"`{name}`", *(_cell(name, minor) for minor in PATCHES)] for name in sorted(SWITCHABLE, key=str.lower)]
    header = ["gate", *RELEASES]
    return "\n".join(f"| {' | '.join(row)} |" for row in (header, ["---"] * len(header), *rows))


if __name__ == "__main__":
    print(markdown())
