"""The terms that prose and identifiers must not use, each with its standard replacement.

Only unambiguous entries belong here.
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

IDENTIFIER_TERMS = (
    Term("response, respond", "answer", r"(?:un)?answer(?:s|ed|er|ing)?"),
    Term("metrics", "figures", r"figures"),
    Term("scenario", "story", r"stor(?:y|ies)"),
    Term("invariant", "law", r"laws?"),
    Term("report, notify, log", "tell", r"tells?|told|telling"),
    Term("timeout", "patience", r"patience|patiently"),
)
"""Prose can use these words in their ordinary sense; names cannot."""

_STANDARD_NAMES = {
    # Names of libraries and protocols.
    *("ConnectionRefusedError", "ECONNREFUSED", "REFUSED", "AuthorityKeyIdentifier", "certificate_authority"),
    # Released names.
    *("selector_refusal", "BAD_DAY", "bad_day", "have_bad_day", "refused_by"),
}
_STANDARD_IN = {
    # The sections of a DNS message, the part of a URL, and released names of the API server.
    "answer": r"dns|harness/registry|test_cluster/fault|apiserver/server",
    "authority": r"dns|values/urls|kit/rpc|annotations/values|apiserver/server",
    # The plots of the laboratory; released names of its settings, of scheduler plugins and of controllers.
    "figures": r"lab/|scheduler/scheduler|controllers/context",
    "patience": r"lab/",
    # The method of files.
    "tell": r"termination_message",
    "refusal": r"scheduler|lab/",
    "refusals": r"scheduler/",
    "refused": r"scheduler/|test_stable_api",
}
"""For a word, the paths in which it is the right one."""
_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+")
_IN_NAMES = [(term, re.compile(rf"\b(?:{term.pattern})\b")) for term in (*TERMS, *IDENTIFIER_TERMS)]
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


def avoided_in_name(name: str, path: str) -> Term | None:
    """The first avoided term in an identifier of the file at `path`."""
    words = " ".join(_WORD.findall(name)).lower()
    for term, pattern in _IN_NAMES:
        if name not in _STANDARD_NAMES and (found := pattern.search(words)):
            places = _STANDARD_IN.get(found[0]) or _STANDARD_IN.get(term.avoided)
            if not (places and re.search(places, path)):
                return term
    return None
