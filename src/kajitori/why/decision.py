"""Turns observations into findings. Pure. No other module decides what is a cause.

docs/guides/why.md states the rules for users, and its numbers are used here. `decide` gives each observation
a verdict, and `merging` makes one finding of the verdicts that have the same origin.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, fields, replace
from enum import Enum, IntEnum, auto

from kajitori.why.explanation import Cause, Origin, Ref, State
from kajitori.why.observations import (
    Blocker,
    Call,
    Failure,
    Fault,
    Flaw,
    Hint,
    Observation,
    Period,
    Suspect,
    Symptom,
    Wait,
)

_MARGIN_S = 10
"""By this much, a container must outlast twice its previous run."""


class Scope(Enum):
    """What the user has asked about, which says something about what is needed."""

    SCAN = auto()
    """Only what is seen to fail matters."""
    OBJECT = auto()
    """The user has named the objects, so these are needed."""
    ALL_SETTINGS = auto()
    """Every setting counts as used, because it is on the path of a request."""
    FILES = auto()
    """The same for manifests that have not run yet. Only mistakes matter, not what may be intended."""


class Standing(IntEnum):
    """From the weakest to the strongest."""

    OMITTED = auto()
    HISTORY = auto()
    NOTE = auto()
    IN_PROGRESS = auto()
    POSSIBLE = auto()
    CAUSE = auto()


@dataclass(frozen=True, slots=True)
class Verdict:
    """The standing of one observation."""

    observation: Observation
    standing: Standing
    follows: bool = False
    """It is only the effect of another finding, so its own fix would not help."""
    is_unexplained: bool = False
    """It is the failure of a container or of requests, for which no setting or server was found."""

    @property
    def state(self) -> State:
        if self.standing is Standing.CAUSE:
            return "broken"
        return "unknown" if self.standing is Standing.POSSIBLE else "progressing"

    @property
    def is_shown(self) -> bool:
        return self.standing >= Standing.IN_PROGRESS

    @property
    def is_symptom(self) -> bool:
        return self.follows or isinstance(self.observation, Symptom)

    @property
    def lacks_cause(self) -> bool:
        """Whether only the failure is certain."""
        return self.standing is Standing.CAUSE and self.is_unexplained and isinstance(self.observation, Symptom)

    @property
    def allows_command(self) -> bool:
        """Rule 5: of two settings that disagree, no command may choose one."""
        return self.standing is Standing.CAUSE and not self.lacks_cause and not self._has_rival

    @property
    def hides_error(self) -> bool:
        """Whether it is listed under another finding, although its error may have nothing to do with that."""
        return self.follows and isinstance(self.observation, Failure) and self.observation.states_error

    @property
    def needs_differences(self) -> bool:
        """Rule 6: whether the reader has to look for the mistake among the container's settings."""
        return self.is_unexplained or self._has_rival

    @property
    def _has_rival(self) -> bool:
        return isinstance(self.observation, Fault) and self.observation.rival is not None


@dataclass(eq=False, slots=True)
class Subject:
    """All that was observed about one object. `dependencies` have no cycle."""

    ref: Ref
    observations: Sequence[Observation] = ()
    dependencies: Sequence[Subject] = ()
    is_settled: bool = True
    """By its own status, it has what it wants."""
    ready: frozenset[str] = frozenset()
    failing: frozenset[str] = frozenset()
    """The containers that crash, or have run for a while without serving. One of them may be `ready` for a moment."""
    stalled: frozenset[str] = frozenset()
    """The containers that only repeat one line, which shows no success."""
    working: frozenset[str] = frozenset()
    """The containers that keep logging a success."""
    calls: Sequence[Call] = ()
    workload: Ref | None = None
    reaches: frozenset[Ref] = frozenset()
    """The Services and workloads behind its configured addresses, also those behind their addresses."""


@dataclass(frozen=True, slots=True)
class Restart:
    """A container that runs again after an exit."""

    is_ready: bool
    count: int
    up_s: float
    previous_run_s: float | None
    has_lost_trigger: bool = False
    """The probe or the connections that failed in its previous run have not failed in this one."""
    has_only_paused: bool = False
    """Its liveness probe passed in the previous run until it timed out, and passes again. A busy node causes that."""


def has_recovered(restart: Restart) -> bool:
    """Rule 1: a crash loop between two crashes has not recovered. It takes longer to show that, the more often the
    container has crashed."""
    if not restart.is_ready:
        return False
    if restart.has_lost_trigger or (restart.has_only_paused and restart.count == 1):
        return True
    if restart.previous_run_s is None:
        return False
    return restart.up_s > (2 * restart.previous_run_s + _MARGIN_S) * max(1, restart.count - 1)


def interpret(seen: Observation, scope: Scope, *, may_be_unused: bool = False) -> Observation | None:
    """Return what an observation amounts to, by the facts in its fields; None if it is of no interest in this scope.

    `may_be_unused` says that its object is a Service which may exist without anybody calling it."""
    if seen.may_be_intended and scope in (Scope.SCAN, Scope.FILES):
        return _convert(seen, Flaw) if seen.stands_out and scope is Scope.SCAN else None
    if not seen.is_traced and not (seen.is_wanted and scope is not Scope.SCAN):
        return _convert(seen, Suspect)
    if isinstance(seen, Suspect):
        return replace(seen, stands_out=False) if may_be_unused or not seen.is_needed else seen
    is_dispensable = may_be_unused and isinstance(seen, Fault | Symptom) and not seen.stands_out
    if is_dispensable or not seen.is_needed:
        return _convert(seen, Flaw)
    return _convert(seen, Symptom) if isinstance(seen, Failure) and seen.points_elsewhere else seen


def _convert(seen: Observation, kind: type[Observation]) -> Observation:
    return kind(**{each.name: getattr(seen, each.name) for each in fields(Observation)})


def decide(tops: Sequence[Subject], scope: Scope, now_s: float) -> dict[Subject, list[Verdict]]:
    """Return one verdict for each observation of these subjects and of their dependencies, in the same order."""
    subjects = _list_dependencies_first(tops)
    needs = _Needs.of(subjects, tops, scope)
    verdicts: dict[Subject, list[Verdict]] = {}
    worst: dict[Subject, Standing] = {}
    for subject in subjects:
        own = [Verdict(each, _weigh(each, subject, needs, now_s)) for each in subject.observations]
        verdicts[subject] = _follow_to_origin(own, subject, worst) if own else []
        standings = [each.standing for each in verdicts[subject]] + [worst[each] for each in subject.dependencies]
        worst[subject] = max([*standings, Standing.OMITTED if subject.is_settled else Standing.IN_PROGRESS])
    return verdicts


def _list_dependencies_first(tops: Iterable[Subject]) -> list[Subject]:
    found: dict[Subject, None] = {}

    def visit(subject: Subject) -> None:
        if subject not in found:
            for each in subject.dependencies:
                visit(each)
            found[subject] = None

    for top in tops:
        visit(top)
    return list(found)


# --- Rules 1 to 3: does it fail now?


@dataclass(slots=True)
class _Needs:
    """What the cluster and the question show about the use of servers."""

    scope: Scope
    missed: defaultdict[Ref | None, list[Call]] = field(default_factory=lambda: defaultdict(list))
    """By their servers, the failing calls whose callers suffer from them."""
    tried: defaultdict[Ref | None, list[Call]] = field(default_factory=lambda: defaultdict(list))
    """The same for callers that look healthy."""
    tolerated: set[tuple[str, str]] = field(default_factory=set)
    """The namespaces and hosts of failing calls that a healthy container does without."""
    behind_errors: set[Ref] = field(default_factory=set)
    """The Services and workloads that a client with symptoms depends on."""
    asked: set[Subject] = field(default_factory=set)
    """The objects that the user has named, and what these consist of."""

    @classmethod
    def of(cls, subjects: Sequence[Subject], tops: Sequence[Subject], scope: Scope) -> _Needs:
        needs = cls(scope)
        for subject in subjects:
            if any(isinstance(each, Symptom) and each.period.until_s is None for each in subject.observations):
                needs.behind_errors |= subject.reaches
            for call in subject.calls:
                needs._add_call(call, subject)
        waiting = [] if scope is Scope.SCAN else list(tops)
        while waiting:
            if (subject := waiting.pop()) not in needs.asked:
                needs.asked.add(subject)
                # A pod only has the addresses of its dependencies. It need not use them.
                waiting += [] if subject.ref.kind == "Pod" else subject.dependencies
        return needs

    def _add_call(self, call: Call, subject: Subject) -> None:
        if _is_missed(call, subject) and not _may_be_incidental(call, subject):
            self.missed[call.server].append(call)
            return
        if not call.is_optional:
            self.tried[call.server].append(call)
        if subject.is_settled and not subject.failing:
            self.tolerated.add((subject.ref.namespace, call.host))


def _is_missed(call: Call, subject: Subject) -> bool:
    """Whether the caller suffers. A failing container needs no line in its log for that."""
    is_failing = call.container in subject.failing
    if call.is_optional:
        return is_failing and call.is_logged
    return is_failing or call.is_logged or call.has_stopped


def _is_in_vain(call: Call, subject: Subject) -> bool:
    """Whether a program keeps calling, and nothing shows that it works without the server."""
    if call.is_optional:
        return False
    return call.has_stopped or bool(subject.stalled) or (call.is_insistent and call.container not in subject.working)


def _weigh(seen: Observation, subject: Subject, needs: _Needs, now_s: float) -> Standing:
    if seen.period.until_s is not None:
        return Standing.HISTORY
    standing = _weigh_effect(seen, subject, needs)
    is_early = standing >= Standing.POSSIBLE and _may_end_by_itself(seen.period, now_s)
    return Standing.IN_PROGRESS if is_early else standing


def _may_end_by_itself(period: Period, now_s: float) -> bool:
    if period.since_s is None:
        return period.usual_s == math.inf
    return now_s - period.since_s < period.usual_s


def _weigh_effect(seen: Observation, subject: Subject, needs: _Needs) -> Standing:
    if isinstance(seen, Hint):
        return Standing.POSSIBLE
    if isinstance(seen, Suspect) and seen.call and _is_in_vain(seen.call, subject):
        return Standing.POSSIBLE
    if isinstance(seen, Suspect):
        is_relevant = (
            seen.stands_out or seen.container in subject.failing or needs.scope not in (Scope.SCAN, Scope.FILES)
        )
        return Standing.POSSIBLE if is_relevant else Standing.OMITTED
    if seen.call and isinstance(seen, Flaw | Symptom):
        return _weigh_call(seen, seen.call, subject, needs)
    if seen.call and not _is_missed(seen.call, subject) and seen.call.is_optional:
        return Standing.POSSIBLE  # its address is wrong, and the program works
    if seen.call and _has_other_reason(seen.call, subject):
        return Standing.POSSIBLE
    if isinstance(seen, Flaw):
        return _weigh_flaw(seen, subject, needs)
    if isinstance(seen, Failure) and seen.is_intermittent:
        return Standing.POSSIBLE
    if isinstance(seen, Failure | Symptom) and seen.container in subject.ready - subject.failing:
        return Standing.POSSIBLE  # healthy programs log errors too
    return Standing.CAUSE


def _weigh_call(seen: Observation, call: Call, subject: Subject, needs: _Needs) -> Standing:
    """Rule 2 for a call that cannot succeed: it is a cause if its caller needs it."""
    is_tolerated = (subject.ref.namespace, call.host) in needs.tolerated
    if _is_missed(call, subject):
        is_dispensable = is_tolerated and not (call.server or call.is_logged or call.has_stopped)
        return Standing.POSSIBLE if is_dispensable or _may_be_incidental(call, subject) else Standing.CAUSE
    if call.is_optional:
        return Standing.POSSIBLE if call.container in subject.failing and not is_tolerated else Standing.NOTE
    logs_errors = any(isinstance(each, Failure | Symptom) and not each.call for each in subject.observations)
    is_suspected = (
        _is_in_vain(call, subject) or subject.failing or logs_errors or subject.workload in needs.behind_errors
    )
    # A Service that exists is meant to serve. A denial by a policy may be just as intended.
    return Standing.POSSIBLE if is_suspected or isinstance(seen, Symptom) else Standing.NOTE


def _has_other_reason(call: Call, subject: Subject) -> bool:
    """Whether a program gives a reason of its own for its failure, and only its node has seen the call fail."""
    own = (each for each in subject.observations if each.container == call.container and each.period.until_s is None)
    return not call.is_logged and any(isinstance(each, Failure) and each.has_reason for each in own)


def _may_be_incidental(call: Call, subject: Subject) -> bool:
    """Whether a failing program may do without a server that is not there, because it fails over something else."""
    if call.is_logged or call.has_stopped:
        return False
    own = [each for each in subject.observations if each.container == call.container and not each.call]
    states_error = any(isinstance(each, Failure) and each.states_error for each in own)
    return states_error or any(isinstance(each, Fault) for each in own) or _has_other_reason(call, subject)


def _weigh_flaw(flaw: Flaw, subject: Subject, needs: _Needs) -> Standing:
    """Rule 2 for what a server lacks: it is a cause if a call to that port and protocol fails."""
    if needs.scope in (Scope.ALL_SETTINGS, Scope.FILES) or any(
        _hits(each, flaw) for each in needs.missed.get(subject.ref, ())
    ):
        return Standing.CAUSE
    if subject in needs.asked and not flaw.is_spare:
        return Standing.CAUSE
    if any(_hits(each, flaw) for each in needs.tried.get(subject.ref, ())):
        return Standing.POSSIBLE
    return Standing.POSSIBLE if needs.scope is Scope.OBJECT and not flaw.port else Standing.NOTE


def _hits(call: Call, flaw: Flaw) -> bool:
    return flaw.port is None or flaw.port == (call.protocol or flaw.port[0], call.port)


# --- Rule 4: what follows from what?


def _follow_to_origin(own: list[Verdict], subject: Subject, worst: dict[Subject, Standing]) -> list[Verdict]:
    """`worst` has the strongest standing in or below each dependency."""
    shown = [each for each in own if each.is_shown]
    if any(isinstance(each.observation, Wait) for each in shown):
        return [each if isinstance(each.observation, Wait) else _omit(each) for each in own]
    below = max((worst[each] for each in subject.dependencies), default=Standing.OMITTED)
    is_blocked = any(isinstance(each.observation, Blocker) for each in shown)
    found = []
    for verdict in own:
        seen, others = verdict.observation, [each for each in shown if each is not verdict]
        servers = _judge_servers(seen.container, subject, worst)
        if not verdict.is_shown:
            found.append(verdict)
        elif isinstance(seen, Hint):
            # Only the first hint is shown, and only if nothing else is.
            is_alone = verdict is shown[0] and all(isinstance(each.observation, Hint) for each in others)
            found.append(verdict if is_alone and below < Standing.IN_PROGRESS else _omit(verdict))
        elif _is_weak(verdict) and (any(_explains(each, seen) for each in others) or _is_moot(verdict, servers)):
            found.append(_omit(verdict))
        elif is_blocked and not isinstance(seen, Blocker):
            found.append(replace(verdict, follows=True))
        elif isinstance(seen, Symptom | Failure):
            found.append(_trace_failure(verdict, others, servers, below))
        else:
            found.append(verdict)
    return found


def _omit(verdict: Verdict) -> Verdict:
    return replace(verdict, standing=Standing.OMITTED)


def _judge_servers(container: str, subject: Subject, worst: dict[Subject, Standing]) -> Standing:
    """Return the strongest standing among the servers that a container misses."""
    missed = {each.server for each in subject.calls if each.container == container and _is_missed(each, subject)}
    return max((worst[each] for each in subject.dependencies if each.ref in missed), default=Standing.OMITTED)


def _is_weak(verdict: Verdict) -> bool:
    """Whether it adds nothing once a setting explains the same failure."""
    seen = verdict.observation
    if isinstance(seen, Suspect):
        return not seen.stands_out
    return isinstance(seen, Failure | Symptom) or (isinstance(seen, Flaw) and verdict.standing is Standing.POSSIBLE)


def _is_moot(verdict: Verdict, servers: Standing) -> bool:
    """Whether it is only a guess about a container whose server is known to be down."""
    return isinstance(verdict.observation, Suspect | Flaw) and servers is Standing.CAUSE


def _explains(verdict: Verdict, other: Observation) -> bool:
    """Whether a certain setting accounts for another observation of the same object."""
    seen = verdict.observation
    return verdict.standing is Standing.CAUSE and isinstance(seen, Fault | Flaw) and _overlap(seen, other)


def _overlap(one: Observation, other: Observation) -> bool:
    """Whether both may be about the same failure."""
    if one.call and other.call and one.call != other.call:
        return False
    return one.container == other.container or "" in (one.container, other.container)


def _trace_failure(verdict: Verdict, others: list[Verdict], servers: Standing, below: Standing) -> Verdict:
    """`servers` is the standing of those that its container misses, and `below` that of all dependencies."""
    seen = verdict.observation
    causes = [e.observation for e in others if e.standing is Standing.CAUSE and _overlap(e.observation, seen)]
    if isinstance(seen, Failure):
        if seen.has_reason:
            return replace(verdict, is_unexplained=bool(seen.container))
        follows = servers is Standing.CAUSE or any(each.call for each in causes)
    else:
        # A failed call is nearer to the origin than an exit without a reason, and further than any other report.
        failures = [each for each in causes if isinstance(each, Failure) and (each.has_reason or not seen.call)]
        has_failed_call = not seen.call and any(each.call for each in causes)
        follows = below >= Standing.POSSIBLE or bool(failures) or has_failed_call
    if follows and (servers is not Standing.IN_PROGRESS or below >= Standing.POSSIBLE):
        return replace(verdict, follows=True)
    if servers is Standing.IN_PROGRESS:  # a client that starts before its server is no failure
        return replace(verdict, standing=Standing.IN_PROGRESS)
    # A container's failing call names the server that it lacks. That of a proxy names only a status.
    is_of_container, is_of_proxy = seen.container and not seen.call, seen.call and not seen.container
    return replace(verdict, is_unexplained=bool(is_of_container or is_of_proxy))


def origin_of(verdict: Verdict, subject: Subject) -> Origin:
    """Return what `merge` needs to know about the cause that is made of a verdict."""
    seen = verdict.observation
    destination = (seen.call.host, seen.call.port) if seen.call else None
    origin = Origin(0, destination, seen.signature, rests_on=tuple(seen.rests_on))
    if isinstance(seen, Symptom | Hint):
        return origin._replace(distance=2, reaches=subject.reaches)
    return origin._replace(distance=1) if isinstance(seen, Failure) else origin


def state_outside_rehearsal(cause: Cause, *, may_exist: bool) -> State:
    """Rule 3 for `why -f`: an absent object is only a possible cause if it may exist in the real cluster."""
    return "unknown" if may_exist else cause.state


def is_established(cause: Cause) -> bool:
    """Whether a cause is certain and no effect of another. Doubts about other dependencies would then distract."""
    return cause.state == "broken" and not cause.is_symptom


# --- Rule 6: what preceded it?


def is_explained_by(cause: Cause, trigger: Ref, changed: Ref | None, workload: Ref | None) -> bool:
    """Whether the change of `trigger`, after which a failure began, is the one to name. `changed` is the cause's own
    root or a source of it, if that was ever changed.

    A mere failure or symptom has no better explanation. A setting that is at fault has, unless it stayed as it was,
    and the failing `workload` or its server was changed."""
    if cause.origin.distance > 0 or trigger in (cause.root, changed):
        return True
    is_of_server = cause.origin.is_of_client and trigger.kind == "Service"
    return changed is None and (is_of_server or trigger == workload)


def tie_to_change(cause: Cause, changed: Ref, fix: str) -> Cause:
    """Make the changed object the root of a failure or a symptom. A setting keeps its own, more exact fix."""
    origin = cause.origin._replace(follows_change=True)
    if cause.origin.distance == 0:
        return replace(cause, origin=origin)
    return replace(cause, root=changed, fix=fix, origin=origin)
