"""Groups the similar lines of a log. Pure.

The method is Drain's: lines with the same number of words and the same first word are compared with the templates seen
so far, and the words in which they differ become wildcards.
"""

import re
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field

from kajitori.why.facts.severity import Severity, severity_of

_SIMILARITY = 0.8
"""High, because the keys of a structured line are the same whatever it reports."""
_COMPARED_MAX = 50
"""A line is compared only with this many of the latest templates."""
_FREQUENT, _RARE, _WARNINGS = 4, 2, 3
_WORD = re.compile(r"(?<![\w-])[^\W\d]++(?![-\d])")
"""Times, numbers and identifiers are left out."""


@dataclass(slots=True)
class Group:
    """`line` is the latest of its lines. A wildcard in the `template` is empty."""

    severity: Severity
    template: list[str]
    line: str = ""
    positions: list[int] = field(default_factory=list)

    @property
    def count(self) -> int:
        return len(self.positions)


def group_lines(lines: Sequence[str], least: Severity = Severity.CAUTION) -> list[Group]:
    """Group the lines of at least this severity. The group with the latest line comes first."""
    leaves: defaultdict[object, list[Group]] = defaultdict(list)
    for position, line in enumerate(lines):
        if (severity := severity_of(line)) >= least:
            words = _WORD.findall(line)
            leaf = leaves[severity, len(words), *words[:1]]
            group = next((each for each in leaf[-_COMPARED_MAX:] if _is_similar(each.template, words)), None)
            if group is None:
                leaf.append(group := Group(severity, words))
            group.template = [own if own == word else "" for own, word in zip(group.template, words, strict=True)]
            group.line = line
            group.positions.append(position)
    return sorted((each for leaf in leaves.values() for each in leaf), key=lambda each: -each.positions[-1])


def _is_similar(template: list[str], words: list[str]) -> bool:
    return sum(map(str.__eq__, template, words, strict=False)) >= min(_SIMILARITY * len(words), max(len(words) - 1, 3))


def summarize(groups: Sequence[Group]) -> list[str]:
    """The most frequent and the rarest errors, and the most frequent warnings, in the order in which they began."""
    ranked = sorted(groups, key=lambda each: (-each.count, -each.positions[0]))
    errors = [each for each in ranked if each.severity >= Severity.FAILURE]
    warnings = [each for each in ranked if each.severity < Severity.FAILURE]
    shown = errors[:_FREQUENT] + errors[_FREQUENT:][-_RARE:] + warnings[:_WARNINGS]
    lines = [f"{each.count:,}x {each.line}" for each in sorted(shown, key=lambda each: each.positions[0])]
    return lines + ([f"and {len(groups) - len(shown):,} other kinds"] if len(groups) > len(shown) else [])
