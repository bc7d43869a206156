"""The terms that Markdown files and help texts must not use, each with its standard replacement.

Only unambiguous entries belong here. docs/contributing.md shows this table, and lists the ambiguous ones.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Term:
    standard: str
    avoided: str
    pattern: str


TERMS = (
    Term("CA", "authority", r"(?<!certificate )(?<!unknown )authorit(?:y|ies)"),
    Term("controller", "control loop", r"control loops?"),
    Term("DNS server", "name server", r"name servers?"),
    Term("reject", "refuse", r"(?<!connection )refus(?:e|es|ed|ing|al|als)"),
    Term("fix", "mend", r"mend(?:s|ed|ing)?"),
    Term("permissions", "rights", r"rights"),
    Term("embedded etcd", "own etcd", r"own etcd|etcd of its own"),
    Term("external etcd", "etcd of yours", r"etcd of (?:yours|your own)"),
    Term("rollback", "the way back", r"the way back"),
    Term("chaos run", "bad day", r"bad days?"),
    Term("again", "anew", r"anew"),
    Term("per second", "requests a second", r"(?:requests|queries|questions|pods|writes) a second"),
)

_PATTERNS = [(term, re.compile(rf"(?<![\w/-])(?:{term.pattern})(?![\w/-])", re.IGNORECASE)) for term in TERMS]
_NOT_PROSE = re.compile(r"^ *```.*?^ *```|`[^`\n]*`|\]\([^)\s]*\)|<!--.*?-->", re.MULTILINE | re.DOTALL)


def avoided_terms(text: str) -> Iterator[tuple[int, str, Term]]:
    """The line offset, the words and the entry of each avoided term, outside code, link targets and comments."""
    # Every replacement keeps the length of the text, so that offsets still give line numbers.
    prose = _NOT_PROSE.sub(lambda found: "." * len(found[0]), text).replace("\n", " ")
    for term, pattern in _PATTERNS:
        for found in pattern.finditer(prose):
            if found[0] != "REFUSED":  # the DNS response code
                yield text.count("\n", 0, found.start()), found[0], term


def markdown() -> str:
    return "\n".join(["| write | instead of |", "|---|---|", *(f"| {t.standard} | `{t.avoided}` |" for t in TERMS)])
