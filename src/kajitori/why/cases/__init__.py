"""The cases of each check, from `CHECK.toml`: what has been seen, what links that to a failure, and the words for it.

A file's first lines have the defaults of its cases. A case named `NAME/VARIANT` has the words of `NAME`, and users see
it under that name. A text that has only parameters needs no translation. Only `decision` reads `seen` and `linked_by`,
and no check can import this module.
"""

import tomllib
from collections import ChainMap
from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum, auto
from functools import cache
from importlib.resources import files

from kajitori.api.meta import Object
from kajitori.kit.translations import LANGUAGES
from kajitori.machines.comparison import KINDS
from kajitori.why.explanation import Category
from kajitori.why.gate.risks import Risk


class Seen(StrEnum):
    """What a check has seen."""

    OBSTACLE = auto()
    """Something without which no other fix of the object takes effect: its node is down."""
    SETTING = auto()
    """A setting with which something cannot work: a probe of a closed port."""
    TYPO = auto()
    """A name or a port that just misses the right one."""
    ABSENCE = auto()
    """Something that is referred to does not exist."""
    LIMIT = auto()
    """A setting whose purpose is to hold something back: a CPU limit, or zero replicas."""
    DENIAL = auto()
    """A policy denies a call, and shows no sign of a mistake."""
    DISAGREEMENT = auto()
    """Two settings that do not fit together, of which either may be the wrong one."""
    FAILURE = auto()
    """A failure with its reason, as the component that saw it reports it: a rejection by the scheduler."""
    ERROR = auto()
    """An exit with an error that is not recognized, and that does not speak of a connection."""
    EXIT = auto()
    """An exit that gives no reason."""
    SYMPTOM = auto()
    """A failure whose report points elsewhere: a server does not respond, or a rollout does not end."""
    WAIT = auto()
    """The object waits for its turn, as a new pod does for the place of an old one."""
    WARNING = auto()
    """A weak sign of trouble: a Warning event of an object that looks healthy."""
    GAP = auto()
    """A step of a request that could not be checked."""
    PASSAGE = auto()
    """A step that lets a request pass."""
    REMARK = auto()
    """A fact that helps the reader, and blames nothing."""


class Link(StrEnum):
    """What would show that it makes something fail. `decision` looks for that."""

    REPORT = auto()
    """Nothing more: a component has reported the failure, or the objects prove it."""
    CONTAINER = auto()
    """Its container fails, or keeps logging an error."""
    CALL = auto()
    """Its call fails."""
    USE = auto()
    """A client fails to call the object. Whoever names the object needs it."""
    DEMAND = auto()
    """A client fails to call the port, which programs open only on demand."""
    PURPOSE = auto()
    """The object does not do what it is for, although nothing else may notice: a binding of a missing role."""
    CHOICE = auto()
    """Only the user can say. Clusters that work as their owners wish often have this."""
    RESEMBLANCE = auto()
    """Nothing can prove it, but it looks like a mistake by itself."""
    COINCIDENCE = auto()
    """Nothing can prove it, but it would explain why its container or its call fails."""
    REQUESTS = auto()
    """Like a coincidence, but it would also explain why requests fail that depend on its workload."""
    DELAY = auto()
    """The same for requests that are slow, if they have not been fast while it lasted."""
    WAY = auto()
    """Nothing can prove it, but it would explain why requests that pass it have failed from the beginning."""
    NONE = auto()
    """Nothing can prove it, and it is often harmless."""


@dataclass(frozen=True, slots=True)
class Case:
    """`message` and `fix` are templates with an observation's parameters, by language. A fix with a `risk` never has
    a command. The case for an error that `is_unrecognized` blames nothing."""

    name: str
    seen: Seen
    link: Link
    category: Category
    reason: str
    message: Mapping[str, str]
    fix: Mapping[str, str]
    risk: Risk | None
    is_unrecognized: bool
    is_unread: bool = False
    """The process has not read a change, so to undo that would not help it."""


@cache
def cases_of(check: str) -> Mapping[str, Case]:
    document = _read_file(check)
    tables = {key: value for key, value in document.items() if isinstance(value, dict) and key not in LANGUAGES}
    if template := tables.pop("known_error", None):
        tables |= {name: _word_known_error(each, template) for name, each in _read_file("known-errors").items()}
    if check == "machine-state":
        for name, kind in KINDS.items():
            tables[name] |= {"reason": kind.reason, "message": kind.message, "fix": kind.remedy}
    found = {}
    for key, table in tables.items():
        name = key.partition("/")[0]
        found[key] = _parse_case(name, [table, tables[name], document])
    return found


def _read_file(name: str) -> Object:
    return tomllib.loads((files(__name__) / f"{name}.toml").read_text("utf-8"))


def _word_known_error(error: Object, template: Object) -> Object:
    def word(own: Object, around: Object) -> Object:
        return around | own | {"message": around["message"].replace("{cause}", own["cause"])}

    return word(error, template) | {language: word(error[language], template[language]) for language in LANGUAGES}


def _parse_case(name: str, layers: list[Object]) -> Case:
    """The first of the `layers` that has a key gives its value."""
    table = ChainMap(*layers)
    translations = {language: ChainMap(*(each.get(language, {}) for each in layers)) for language in LANGUAGES}

    def in_all_languages(part: str) -> dict[str, str]:
        return {language: texts.get(part, "") for language, texts in {"en": table, **translations}.items()}

    return Case(
        name,
        Seen(table["seen"]),
        Link(table["linked_by"]),
        table["category"],
        table.get("reason", ""),
        in_all_languages("message"),
        in_all_languages("fix"),
        Risk[table["risk"].upper()] if "risk" in table else None,
        table.get("is_unrecognized", False),
        table.get("is_unread", False),
    )
