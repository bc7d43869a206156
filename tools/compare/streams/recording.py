"""Upstream's recorded outcomes, and the cases in which Kajitori differs on purpose."""

from collections import defaultdict
from collections.abc import Collection, Mapping
from pathlib import Path

RECORDED = Path(__file__).with_name("recorded.txt")
DIFFERENCES = Path(__file__).with_name("differences.txt")


def read_outcomes(path: Path) -> dict[str, set[str]]:
    """The lines `case => outcome` of a file. A case has several if they vary between runs."""
    outcomes = defaultdict(set)
    for line in path.read_text().splitlines():
        if line and not line.startswith("#"):
            name, _, outcome = line.partition(" => ")
            outcomes[name].add(outcome)
    return dict(outcomes)


def expected_outcomes() -> dict[str, set[str]]:
    return read_outcomes(RECORDED) | read_outcomes(DIFFERENCES)


def record(outcomes: Mapping[str, Collection[str]], version: str) -> None:
    lines = [f"{name} => {outcome}\n" for name in sorted(outcomes) for outcome in sorted(outcomes[name])]
    title = (
        f"# The outcomes of {version}, from `./run compare streams --programs FOLDER`. Long data is LENGTH#DIGEST.\n"
    )
    RECORDED.write_text(title + "".join(lines))
