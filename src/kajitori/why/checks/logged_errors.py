"""A container runs, but logs errors or failed requests, only waits, or behaves differently since a change."""

from contextlib import suppress

from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, condition_of, namespace_of
from kajitori.api.objects.network_failures import FailureType
from kajitori.api.times import parse_timestamp, timestamp
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence
from kajitori.why.facts.addresses import addresses_of
from kajitori.why.facts.behavior import Turn, find_turn
from kajitori.why.facts.calls import list_failing_calls
from kajitori.why.facts.containers import Container, containers
from kajitori.why.facts.context import context_of
from kajitori.why.facts.credentials import mask_for
from kajitori.why.facts.errors import OF_A_CALL, LoggedError, failure_of, has_followed_fix
from kajitori.why.facts.habits import find_wait
from kajitori.why.facts.log_groups import summarize
from kajitori.why.facts.log_text import REPEATED, Log
from kajitori.why.facts.logs import NETWORK_ERROR, log_of
from kajitori.why.facts.names import listed, names_host
from kajitori.why.facts.network_log import RecordedFailure, failures_of, find_reconnections, record_of
from kajitori.why.facts.paths import path_of
from kajitori.why.facts.rbac import DENIAL
from kajitori.why.facts.rejections import is_mistake_of_clients
from kajitori.why.facts.services import healthy_pods_of, pods_of
from kajitori.why.facts.severity import Severity
from kajitori.why.facts.status import GRACE_S, last_written
from kajitori.why.kinds import is_a
from kajitori.why.observations import ONGOING, Observation, Observations, Period, since
from kajitori.why.view import Unreadable, View

_STARTING_S = 20
_RECONNECT_S = 10
"""A client goes on failing for a moment after its server has become ready."""


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    for each in (each for each in containers(pod) if each.is_running and not each.failure(view.now_s)):
        log = await log_of(each, view)
        failure, finding = await failure_of(each, view), await _judge_log(each, log, view)
        if finding and failure and failure.is_lasting:
            yield finding
        elif turn := await find_turn(each, view):
            yield _describe_turn(each, turn)
        elif finding := await _find_futile_wait(each, log, view) or finding:
            yield finding
        else:
            notable = [one for one in log.groups if one.count >= REPEATED or one.severity >= Severity.FAILURE]
            for line in summarize(notable):
                yield Observation("logged", {"name": each.name, "line": line})


async def _find_futile_wait(container: Container, log: Log, view: View) -> Observation | None:
    """A worker that waits for work keeps its connection. One that is turned away connects again and again."""
    wait = find_wait(log, view.now_s) if container.status.get("ready") else None
    if wait is None or not (hosts := await find_reconnections(container.pod, view)):
        return None
    about = {"container": container.name, "gist": wait.line, "hosts": listed(hosts)}
    return Observation("waiting", about, [log.evidence(line=wait.line)])


def _describe_turn(container: Container, turn: Turn) -> Observation:
    evidence = []
    if turn.ended:
        last = timestamp(turn.ended.times_s[-1])
        evidence.append(Evidence(Message(t"line that it repeated until {last}"), turn.ended.line))
    about = {"container": container.name, "gist": next(each.line for each in (turn.begun, turn.ended) if each)}
    # A program without a readiness probe may still be starting.
    period = since(container.started_at, _STARTING_S) if container.status.get("ready") else since(container.started_at)
    return Observation("begun" if turn.begun else "stopped", about, evidence if turn.begun else (), period=period)


async def _judge_log(container: Container, log: Log, view: View) -> Observation | None:
    failure, is_ready = await failure_of(container, view), container.status.get("ready")
    if failure is None or DENIAL.search(failure.line):  # denied-request verifies those
        return None
    if is_ready and await is_mistake_of_clients(container, log, failure, view):
        return None
    is_connection = failure.known == "connection"
    if not is_ready and (is_connection or not failure.known):  # its probe's finding quotes the log
        return None
    is_of_start = bool(NETWORK_ERROR.search(failure.line)) and _has_connected(container, log, view.now_s)
    is_optional = bool(is_ready) and is_connection and await _names_optional_call(container, failure, view)
    variant = "/passed" if is_of_start or is_optional else ""
    is_of_call = failure.known in ("", *OF_A_CALL)
    about = {"container": container.name, "gist": failure.line, "variable": failure.variable}
    if is_of_call and (ended_s := await _find_end(container, log, failure, view)):
        return Observation("ended" + variant, about, period=Period(until_s=ended_s))
    if (
        is_connection
        and failure.is_lasting
        and sum(each.count for each in log.groups if NETWORK_ERROR.search(each.line)) < REPEATED
    ):
        addresses = await addresses_of(container.pod, view)
        if any(one.service and one.is_failing for one in addresses):
            # That Service is examined, and the error may be from before its repair.
            line = (await mask_for(container.pod, view)).hide(failure.line)
            view.note(Message(t"the log of container {container.name} ends with: {line}"))
            return None
    context = await context_of(container, failure, view)
    is_single = sum(each.count for each in log.groups) <= 1
    known = "" if has_followed_fix(container, failure) else failure.known
    case = known or ("setting" if context.names else "errors")
    if variant:
        case = "connection/passed" if is_connection else "errors/passed"
    return Observation(
        case,
        about | {"settings": context.names},
        [log.evidence(line=failure.line) if is_single else log.summary(), *context.evidence],
        root=context.root,
        period=ONGOING if is_ready else since(container.started_at),
    )


async def _names_optional_call(container: Container, failure: LoggedError, view: View) -> bool:
    with suppress(Unreadable):
        calls = await list_failing_calls(container.pod, view)
        named = [each for each in calls if names_host(failure.line, each.host)]
        return bool(named) and all(each.is_optional for each in named)
    return False


async def _find_end(container: Container, log: Log, failure: LoggedError, view: View) -> float | None:
    """Return the time of the last error about a call, if something shows that the call has worked since."""
    has_ended = await _precedes_change(container, log, view) or await _is_accepted_now(container, failure, view)
    return max(log.times.values(), default=None) if has_ended else None


async def _is_accepted_now(container: Container, failure: LoggedError, view: View) -> bool:
    """Whether a Service has refused it, and its node knows of no attempt that has failed since the servers are ready.
    A client may repeat its last error for minutes while it waits for its next attempt."""
    if "refused" not in failure.line.lower():
        return False
    with suppress(Unreadable):
        record, log = await record_of(container.pod, view), await log_of(container, view)
        if not record.get("recorded") or record["incomplete"] or not log.times:
            return False
        own = (each for each in await addresses_of(container.pod, view) if each.container.name == container.name)
        is_covered = not log.is_before(failure.line, view.now_s - record["sinceSeconds"])
        if is_covered and any(each.service and each.is_logged for each in own):
            return all([await _precedes_readiness(each, view) for each in await failures_of(container.pod, view) or ()])
    return False


async def _precedes_readiness(failure: RecordedFailure, view: View) -> bool:
    """A success deletes the record of a refusal, but not that of a Service without endpoints."""
    if not failure.target or not is_a(failure.target, core.SERVICE):
        return failure.type is FailureType.UNRESOLVED and not failure.is_current
    ready = [last_written(each) for each in await healthy_pods_of(failure.target, view)]
    changed = max(min(ready, default=""), last_written(failure.target))
    return bool(ready) and failure.last_s < parse_timestamp(changed) + _RECONNECT_S


def _has_connected(container: Container, log: Log, now_s: float) -> bool:
    """Whether its network errors ended when its probe passed. A proxy retries at its start, and logs no success."""
    ready = condition_of(container.pod, "Ready") or {}
    if "readinessProbe" not in container.spec or ready.get("status") != "True" or not ready.get("lastTransitionTime"):
        return False
    ready_s = parse_timestamp(ready["lastTransitionTime"])
    # Retries in the first GRACE_S of readiness belong to the start too, once the log has had none for as long.
    later = log.since(ready_s + GRACE_S if now_s - ready_s >= 2 * GRACE_S else ready_s)
    return not later.search(NETWORK_ERROR)


async def _precedes_change(container: Container, log: Log, view: View) -> bool:
    """Whether all errors are older than a change to the container's servers or policies, which may have ended them."""
    if not log.times or not log.groups:
        return False
    path: list[Object] = []
    with suppress(Unreadable):
        logged = [each.service for each in await addresses_of(container.pod, view) if each.service]
        for service in (*logged, *(await path_of(container.pod, view)).services):
            # Once one pod serves, further replicas repair nothing.
            path += [service, *sorted(await pods_of(service, view), key=last_written)[:1]]
    if not path:
        return False
    path += await view.some(networking.NETWORK_POLICY, namespace_of(container.pod))
    changed_s = parse_timestamp(max(map(last_written, path)))
    errors = (each for each in log.groups if each.severity >= Severity.TROUBLE)
    return all(log.is_before(each.line, changed_s + _RECONNECT_S) for each in errors)
