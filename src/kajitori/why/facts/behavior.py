"""Notices that a program behaves differently since a change on its path."""

import math
import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import pairwise

from kajitori.api.kinds import core
from kajitori.api.meta import Object, controller_uid_of, namespace_of, uid_of
from kajitori.api.redaction import HIDDEN
from kajitori.api.times import parse_timestamp
from kajitori.why.facts.containers import Container
from kajitori.why.facts.habits import Habit, Shift, Span, compare
from kajitori.why.facts.kept_logs import kept_runs_of
from kajitori.why.facts.log_text import TimedLine
from kajitori.why.facts.logs import read_excerpt
from kajitori.why.facts.network_log import CLOCK_ERROR_S
from kajitori.why.facts.paths import writes_on_path
from kajitori.why.facts.visitors import is_judged_by_record
from kajitori.why.facts.writes import Write
from kajitori.why.view import View, owner_uids

_BASELINE_S = 300
"""How long before a change a program's log counts as its normal behavior."""
EFFECT_S = 300
"""How long a change may take to show. A mounted file alone takes up to two minutes."""
_AT_ONCE_S = 10
_SAME_RELEASE_S = 5
RELEASES_MAX = 3
_ABOUT_LOGGING = re.compile(r"(?i)(?<![a-z])log(?!in)|debug|verbos|quiet")
"""A change to what a program logs says nothing about what it does."""


@dataclass(frozen=True, slots=True)
class Turn:
    """A change of behavior. `begun` is a line that the program now repeats, and `ended` one that it used to."""

    write: Write
    begun: Habit | None
    ended: Habit | None


async def find_turn(container: Container, view: View) -> Turn | None:
    """Compare what a running container logs with what its workload logged before the last changes on its path."""

    async def read() -> Turn | None:
        writes = await writes_on_path(container.pod, view)
        for moment_s in _list_moments(writes):
            shift = await _compare_around(container, moment_s, view)
            write = choose_write(writes, moment_s + _SAME_RELEASE_S)
            if shift and write and (turn := await _judge(shift, write, container, view)):
                return turn
        return None

    if not container.started_at or not view.has_programs:
        return None
    return await view.read_log(("turn", uid_of(container.pod), container.name), read)


def _list_moments(writes: Sequence[Write]) -> list[float]:
    """Return when the latest releases began. One release may write several objects."""
    times_s = [*(each.time_s for each in writes), -math.inf]
    return [own for own, earlier in pairwise(times_s) if own - earlier > _SAME_RELEASE_S][:RELEASES_MAX]


def choose_write(writes: Sequence[Write], until_s: float) -> Write | None:
    """Return the last write up to this time. A restart only puts into effect what was written to a source before."""
    earlier = [each for each in writes if each.time_s <= until_s]
    for each in earlier:
        is_near = earlier[0].time_s - each.time_s <= _SAME_RELEASE_S
        if not each.only_replaces_pods and (is_near or each.ref.kind in ("ConfigMap", "Secret")):
            return each
    return next(iter(earlier), None)


async def _compare_around(container: Container, moment_s: float, view: View) -> Shift | None:
    """None if nothing is known of the time before. Raises Unreadable."""
    started_s = parse_timestamp(container.started_at or "")
    since_s = moment_s - _BASELINE_S
    recent = await read_excerpt(container, since_s, view, from_end=True)
    early = recent if recent.is_whole else await read_excerpt(container, since_s, view)
    lines = {*early.lines, *recent.lines}

    moment_s -= CLOCK_ERROR_S  # the time of the change is that of another machine
    if started_s < moment_s:
        until_s = moment_s if early.is_whole or not early.lines else min(moment_s, early.lines[-1].time_s)
        before = Span(max(since_s, started_s), until_s)
    elif kept := [each for each in await _read_predecessor(container, moment_s, view) if each.time_s < moment_s]:
        before = Span(max(since_s, kept[0].time_s), moment_s)
        lines.update(kept)
    else:
        return None

    began_s = max(moment_s, started_s)
    known_s = began_s if recent.is_whole or not recent.lines else max(began_s, recent.lines[0].time_s)
    # A long log is known only at both ends. If its beginning ends too soon, a line may have begun in the gap.
    shows_onset = early.is_whole or any(each.time_s > began_s + EFFECT_S for each in early.lines[-1:])
    onset_by_s = began_s + EFFECT_S if shows_onset else math.inf
    shift = compare(lines, before, Span(known_s, view.now_s + CLOCK_ERROR_S), onset_by_s)
    shift = replace(shift, begun=[e for e in shift.begun if not await is_judged_by_record(e.line, container.pod, view)])
    # A routine that went on for long after the change has ended for another reason. Mere silence has many.
    ended_by_s = began_s + (EFFECT_S if shift.begun else _AT_ONCE_S)
    ended = [each for each in shift.ended if each.times_s[-1] <= ended_by_s]
    return replace(shift, ended=ended)


async def _read_predecessor(container: Container, moment_s: float, view: View) -> Sequence[TimedLine]:
    """Return the kept log of the container that did this one's work at that moment."""
    workload = await view.workload_of(container.pod)
    runs = (each for each in await kept_runs_of(workload, view) if each.facts["container"] == container.name)
    running = [
        each
        for each in runs
        if each.lines and each.lines[0].time_s < moment_s <= parse_timestamp(each.facts["finished"]) + CLOCK_ERROR_S
    ]
    return max((each.lines for each in running), key=len, default=())


async def _judge(shift: Shift, write: Write, container: Container, view: View) -> Turn | None:
    ended = max(shift.ended, key=lambda each: len(each.times_s), default=None)
    if _ABOUT_LOGGING.search(str([each["path"] for each in write.fields])):
        return None
    writes = await writes_on_path(container.pod, view)
    if ended and any(each.ref.kind == core.SECRET.kind for each in writes):
        ended = replace(ended, line=HIDDEN)  # nothing records the Secret's earlier values, so they cannot be masked
    if shift.trouble:
        return Turn(write, shift.trouble, ended)
    if not shift.has_lost_routine or write.only_scales or any(map(write.reverts, writes)):
        return None
    if write.replaces_program and any(each.is_varied for each in shift.begun):
        return None  # another version may report the same work in other words
    if shift.begun:
        return Turn(write, max(shift.begun, key=lambda each: len(each.times_s)), ended)
    # Mere silence has other reasons too: a program may have finished its work, or another replica may get it all.
    is_alone = await _count_replicas(container.pod, view) <= 1
    return Turn(write, None, ended) if is_alone and not write.only_replaces_pods else None


async def _count_replicas(pod: Object, view: View) -> int:
    return len((await view.index(core.POD, namespace_of(pod), owner_uids)).get(controller_uid_of(pod), ()))
