"""The rule that chooses the cluster of a command that names none. Nothing here does any I/O."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from itertools import takewhile
from pathlib import Path


class Use(Enum):
    """What a command does with its cluster."""

    OPERATES = auto()
    """It needs the data directory of an existing cluster."""
    QUERIES = auto()
    """It needs only a kubeconfig, so it also works with clusters that are not ours."""
    DESTROYS = auto()
    """It deletes or replaces data."""
    CREATES = auto()
    """It creates the cluster if there is none."""
    INDIFFERENT = auto()
    """It needs no cluster, joins a given one, or is run by a supervisor."""


_USES = {
    Use.QUERIES: "why, dashboard, history, mcp, rolling, lab snapshot",
    Use.CREATES: "up, restore",
    Use.DESTROYS: "node remove, image remove, image prune, token delete, store rejoin, store force-new-cluster, "
    "certificates rotate-ca",
    Use.INDIFFERENT: "doctor, join, node, node run, apiserver, controllers, scheduler, simulator, etcd, switch, "
    "keepalived",
}
_DESTROYING_VERBS = frozenset({"delete", "replace", "drain"})


def _kubectl_destroys(words: Sequence[str]) -> bool:
    """Whether any word is a destructive verb: flags may precede it, and only kubectl knows which take a value."""
    own = list(takewhile(lambda word: word != "--", words))
    is_pruning = any(word.partition("=")[0] == "--prune" for word in own)
    return "can-i" not in own and (is_pruning or not _DESTROYING_VERBS.isdisjoint(own))


def use_of(command: str, parameters: Mapping[str, object]) -> Use:
    """Return the use of a command such as `node add`. `parameters` are the options and arguments that were typed."""
    words = parameters.get("arguments") if command == "kubectl" else ()
    if isinstance(words, tuple) and _kubectl_destroys(words):
        return Use.DESTROYS
    if (command == "down" and parameters.get("purge")) or (command == "restore" and parameters.get("claim")):
        return Use.DESTROYS
    use = next((use for use, commands in _USES.items() if command in commands.split(", ")), Use.OPERATES)
    has_other_source = any(map(parameters.get, ("kubeconfig", "context_name", "dump", "empty_cluster")))
    return Use.INDIFFERENT if use is Use.QUERIES and has_other_source else use


@dataclass(frozen=True, slots=True)
class KubectlContext:
    """The current context of the user's kubectl."""

    name: str
    file: Path
    cluster: Path | None
    """Its data directory, if it is one of the user's clusters on this machine."""


@dataclass(frozen=True, slots=True)
class Surroundings:
    default: Path
    has_default: bool
    """Whether there is a cluster in `default`, or a part of one."""
    others: Sequence[Path]
    """The data directories of the user's other clusters."""
    context: KubectlContext | None


class Reason(Enum):
    DEFAULT = auto()
    """The default cluster, and nothing suggests that the user means another. It may not exist."""
    DEFAULT_DESPITE_CONTEXT = auto()
    """The default cluster exists, so scripts rely on it, but kubectl uses another."""
    NEW_BESIDE_OTHERS = auto()
    CONTEXT = auto()
    ONLY_CLUSTER = auto()
    MUST_BE_NAMED = auto()
    """Nothing is chosen, because a guess could destroy the wrong cluster's data."""


@dataclass(frozen=True, slots=True)
class Choice:
    data_dir: Path
    reason: Reason


def choose_cluster(use: Use, found: Surroundings) -> Choice:
    """Return the cluster of a command without --name, --data-dir and their variables."""
    if use is Use.INDIFFERENT:
        return Choice(found.default, Reason.DEFAULT)
    if found.has_default:
        is_elsewhere = found.context is not None and found.context.cluster != found.default
        return Choice(found.default, Reason.DEFAULT_DESPITE_CONTEXT if is_elsewhere else Reason.DEFAULT)
    if not found.others:
        return Choice(found.default, Reason.DEFAULT)
    if use is Use.CREATES:
        return Choice(found.default, Reason.NEW_BESIDE_OTHERS)
    if use is Use.DESTROYS:
        return Choice(found.default, Reason.MUST_BE_NAMED)
    if found.context is not None and use is Use.QUERIES:
        # Without the default cluster's kubeconfig, it reads kubectl's, with that user and that namespace.
        return Choice(found.default, Reason.DEFAULT)
    if found.context is not None and found.context.cluster is not None:
        return Choice(found.context.cluster, Reason.CONTEXT)
    if len(found.others) == 1:
        return Choice(found.others[0], Reason.ONLY_CLUSTER)
    return Choice(found.default, Reason.DEFAULT)
