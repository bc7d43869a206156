"""The rule that chooses the cluster of a command that names none. Nothing here does any I/O."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path


class Use(Enum):
    """What a command does with its cluster. Each command declares it."""

    READS = auto()
    CHANGES = auto()
    """It changes the cluster, or hands out its keys."""
    STOPS = auto()
    """It ends the API server, which deletes the objects of a cluster that keeps them in memory."""
    DELETES = auto()
    """It deletes or replaces data."""
    CREATES = auto()
    """It creates the cluster, or starts it."""
    RESTORES = auto()
    """It creates the cluster, or replaces its data."""
    NONE = auto()
    """It needs no cluster, or is run by a supervisor."""


@dataclass(frozen=True, slots=True)
class KubectlContext:
    """The current context of the user's kubectl."""

    name: str
    """Empty if it is unknown."""
    file: Path
    cluster: Path | None
    """Its data directory, if it is one of the user's clusters on this machine."""
    is_from_variable: bool
    """Whether $KUBECONFIG names the file. The user has then chosen it for this shell, even if it is unusable."""


@dataclass(frozen=True, slots=True)
class Surroundings:
    default: Path
    has_default: bool
    """Whether there is a cluster in `default`, or a part of one."""
    has_default_kubeconfig: bool
    """A worker has none."""
    others: Sequence[Path]
    """The data directories of the user's other clusters."""
    context: KubectlContext | None


class Source(Enum):
    """The clusters that a command can mean, in the order of their precedence."""

    VARIABLE = auto()
    """The current context in $KUBECONFIG."""
    DEFAULT = auto()
    CONTEXT = auto()
    """The current context in ~/.kube/config."""
    ONLY_CLUSTER = auto()


@dataclass(frozen=True, slots=True)
class Choice:
    source: Source
    data_dir: Path | None
    """None for a cluster that is not one of the user's on this machine."""


def choose_cluster(use: Use, found: Surroundings, *, needs_data_dir: bool) -> Choice | None:
    """Return the cluster of a command that names none, which may not exist. Return None if the user must name it.

    All commands take the first candidate. The more harm one can do, the surer it must be that the user means that.
    """
    default = Choice(Source.DEFAULT, found.default)
    if use in (Use.NONE, Use.CREATES) or (use is Use.RESTORES and not found.has_default):
        return default

    candidates = _list_candidates(found, needs_data_dir=needs_data_dir)
    first = candidates[0] if candidates else default
    if use is Use.READS:
        return first

    # Either of the two may be a leftover: the variable of an old shell, or a forgotten default cluster.
    if default in candidates and first.data_dir != found.default:
        return None
    # Once the user's cluster is gone, a script must not go on with the production cluster in ~/.kube/config.
    if first.source is Source.CONTEXT and first.data_dir is None:
        return None
    if use in (Use.CHANGES, Use.STOPS):
        return first

    # A second `down --purge` must not find the next cluster, and a first one must not miss the one in use.
    is_another_in_use = found.context is not None and found.context.cluster not in (None, found.default)
    if first.data_dir != found.default or is_another_in_use or (found.others and not found.has_default):
        return None
    return first


def _list_candidates(found: Surroundings, *, needs_data_dir: bool) -> list[Choice]:
    """Return the clusters that exist and that the command can work with, in the order of `Source`."""
    candidates = []
    if found.context is not None and (found.context.cluster is not None or not needs_data_dir):
        source = Source.VARIABLE if found.context.is_from_variable else Source.CONTEXT
        candidates.append(Choice(source, found.context.cluster))
    if found.has_default and (needs_data_dir or found.has_default_kubeconfig):
        candidates.append(Choice(Source.DEFAULT, found.default))
    if not found.has_default and len(found.others) == 1:
        candidates.append(Choice(Source.ONLY_CLUSTER, found.others[0]))
    return sorted(candidates, key=lambda candidate: candidate.source.value)
