"""A probe restarts a container or keeps it from being ready. The check compares the probe with the listening ports."""

import re
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence
from kajitori.why.facts.access_log import without_probes
from kajitori.why.facts.calls import list_failing_calls
from kajitori.why.facts.concurrency import has_one_worker
from kajitori.why.facts.containers import Container, containers, port_number, probe_targets
from kajitori.why.facts.context import context_of
from kajitori.why.facts.errors import classify, failure_of
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.names import listed
from kajitori.why.facts.probes import TIMEOUT, had_passed
from kajitori.why.facts.services import services_of
from kajitori.why.facts.settings import read_program
from kajitori.why.facts.sockets import infer_sockets, sockets_of
from kajitori.why.facts.status import GRACE_S, has_lasted, quoted
from kajitori.why.facts.variables import variables_of
from kajitori.why.gate.risks import Risk
from kajitori.why.observations import ONGOING, UNDER_WAY, Observation, Observations, Period, since
from kajitori.why.repairs import Command, put
from kajitori.why.view import Unreadable, View

_ERRORS = {
    "errored": r"(?is)probe errored.*rpc error(?!.*(exec: |timeout \S+ exceeded))",
    "bad_request": "statuscode: 400",
    "path": "statuscode: 404",
    "protected": "statuscode: 40[13]",
    "scheme": r"HTTP response to HTTPS|malformed HTTP response .{1,2}\\x15",
    "not_http": "malformed HTTP",
    "unhealthy": r"statuscode: 5\d\d",
    "disk": "(?i)no space left on device",
    "timeout": TIMEOUT,
    "command": "(?i)not found|no such file",
}
_LONG_DELAY_S = 300
_TLS_PORTS = (443, 8443)
_OF_A_SHELL = re.compile(r"\$\{?[A-Z_]\w*\}?| (\||&&|\|\|) ")
_LOGGED = {
    "not_http": re.compile("invalid length of startup packet|Possible SECURITY ATTACK"),  # PostgreSQL and Redis
    "redirect": re.compile(r'" 30[1278] .*kube-probe'),
}
"""The log lines that explain why an HTTP probe got no response."""


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    for each in containers(pod):
        if not (failing := await each.failing_probe(view)):
            continue
        failure = await failure_of(each, view)
        is_waiting = bool(failure and failure.known in ("connection", "api_server")) or await _misses_server(each, view)
        field, event = failing
        is_killing = bool(await each.killing_probe(view))
        has_worked = is_killing and bool(had_passed(each.spec[field], each.failure(view.now_s) or {}, each))
        probe = _Probe(each, field, event, is_killing, is_waiting, has_worked)
        found = await _check_form(probe, view) or await _check_port(probe, view) or await _read_error(probe, view)
        about = {
            "container": each.name,
            "probe": probe.field.removesuffix("Probe"),
            "effect": "restarts it" if probe.is_killing else "fails",
            "error": probe.error,
            "command": " ".join(probe.words),
            "port": probe.target.get("port", ""),
            "path": probe.target.get("path", "/"),
            "timeout": probe.spec.get("timeoutSeconds", 1),
        }
        evidence = [quoted(probe.event), (await log_of(each, view)).evidence(), *found.evidence]
        name = found.case.partition("/")[0]
        if name != "exit":
            evidence.append(Evidence(Message("command of the probe"), " ".join(probe.words)))
        if failure and name in ("other", "exit", "silent", "unhealthy"):
            evidence += (await context_of(each, failure, view)).evidence
        yield replace(found, parameters={**about, **found.parameters}, evidence=list(dict.fromkeys(evidence)))


async def _misses_server(container: Container, view: View) -> bool:
    with suppress(Unreadable):
        calls = await list_failing_calls(container.pod, view)
        return any(each.container == container.name and each.server and not each.is_optional for each in calls)
    return False


@dataclass(frozen=True, slots=True)
class _Probe:
    """A failing probe. With `is_waiting`, the container cannot reach a server, and may listen only after that."""

    container: Container
    field: str
    event: Object
    is_killing: bool
    is_waiting: bool
    had_passed: bool
    """It passed for a while in the run that it ended."""

    @property
    def spec(self) -> Object:
        return dict(self.container.spec[self.field])

    @property
    def target(self) -> Object:
        return self.spec.get("httpGet") or self.spec.get("tcpSocket") or self.spec.get("grpc") or {}

    @property
    def words(self) -> list[str]:
        return list((self.spec.get("exec") or {}).get("command") or ())

    @property
    def error(self) -> str:
        return self.event.get("message") or "it has not succeeded yet"

    @property
    def period(self) -> Period:
        """For an error that may end when the application has started."""
        failing_s = self.spec.get("failureThreshold", 3) * self.spec.get("periodSeconds", 10)
        grace_s = self.spec.get("initialDelaySeconds", 0) + max(GRACE_S, failing_s)
        return ONGOING if self.is_killing else since(self.container.started_at, grace_s)

    @property
    def period_of_slowness(self) -> Period:
        """On a busy node, a correct probe may time out and restart its container once."""
        is_single = self.is_killing and self.container.restarts == 1 and self.container.is_running
        return since(self.container.started_at) if is_single else self.period

    async def set_field(self, path: str, value: object, view: View) -> list[Command]:
        return await self.container.edit(view, partial(put, path=f"{self.field}.{path}", value=value))


async def _check_form(probe: _Probe, view: View) -> Observation | None:
    host = probe.target.get("host")
    if host in ("localhost", "127.0.0.1") and not probe.container.pod["spec"].get("hostNetwork"):
        return Observation("host", {"host": host}, commands=await probe.container.edit(view, _remove_hosts))
    delay_s = probe.spec.get("initialDelaySeconds", 0)
    if not probe.event and not has_lasted(probe.container.started_at, view.now_s, delay_s):
        period = ONGOING if delay_s >= _LONG_DELAY_S else UNDER_WAY
        return Observation("delayed", {"delay": delay_s}, period=period)
    words = probe.words
    if len(words) == 1 and " " in words[0].strip():
        return Observation("one_word", commands=await probe.set_field("exec.command", ["sh", "-c", *words], view))
    if words and not words[0].endswith("sh") and (match := _OF_A_SHELL.search(" ".join(words))):
        return Observation("no_shell", {"text": match[0].strip()})
    return None


async def _check_port(probe: _Probe, view: View) -> Observation | None:
    container = probe.container
    port = port_number(container.spec, probe.target.get("port", 0))
    # A gRPC probe reports a closed port as a timeout.
    is_explained = "failed to connect" not in probe.error and any(re.search(e, probe.error) for e in _ERRORS.values())
    if not probe.target or (port and is_explained):
        return None
    sockets = await sockets_of(container.pod, view)
    if probe.is_killing and not (sockets and (sockets.reachable or sockets.local)):  # it is between two runs
        sockets = infer_sockets(await log_of(container, view)) or sockets
    evidence = [sockets.evidence] if sockets else []
    if sockets and port in sockets.local:
        return Observation("loopback", evidence=evidence)
    declared = {each["containerPort"] for each in container.spec.get("ports") or ()}
    ports = sockets.reachable if sockets else declared
    # A container that has not started to listen may share its pod with one that has.
    meant = ports & declared or (ports if len(container.pod["spec"]["containers"]) == 1 else set())
    # An application that waits for a server may open the port of its probe only afterwards.
    opens_later = probe.is_waiting and (port in declared or await _is_configured(port, container, view))
    if meant and port not in ports and not opens_later:
        commands = await container.edit(view, partial(_set_port, probe.target["port"], min(meant)))
        # A port for probes need not be declared, and one of several may open later than the others.
        is_sure = len(meant) == 1 and (port is None or (sockets and not {port, *meant} <= declared))
        period = ONGOING if is_sure or "refused" in probe.error else probe.period
        about = {"actual": listed(sorted(meant))}
        return Observation("port", about, evidence, commands, period=period, risk=None if is_sure else Risk.UNCONFIRMED)
    if not sockets and declared == {port} and "refused" in probe.error:
        # Without the sockets, only a Service can show that the declaration itself is wrong.
        own = await services_of(container.pod, view)
        targets = {port_number(container.spec, e.get("targetPort", 0)) for s in own for e in s["spec"].get("ports", ())}
        if all(targets) and targets and port not in targets and len(container.pod["spec"]["containers"]) == 1:
            return Observation("declared", {"number": port, "actual": listed(targets)}, period=probe.period)
    is_own = sockets or port in declared or await _is_configured(port, container, view)
    if probe.is_killing and "refused" in probe.error and not probe.is_waiting and is_own:
        if not sockets or port not in sockets.reachable:  # nothing shows that it would listen later
            return Observation("closed", evidence=evidence)
        failures = max(150, 2 * probe.spec.get("failureThreshold", 3))
        startup = probe.spec | {"periodSeconds": 2, "failureThreshold": failures}
        commands = await container.edit(view, partial(put, path="startupProbe", value=startup))
        case = "short_start" if probe.field == "startupProbe" else "slow_start"
        return Observation(case, evidence=evidence, commands=commands)
    found = await _read_error(probe, view)
    name, slash, variant = found.case.partition("/")
    if name == "other" and sockets and not (sockets.reachable or sockets.local):
        command = container.quote_command()
        return replace(found, case=f"silent{slash}{variant}", evidence=[*evidence, command])
    return replace(found, evidence=evidence)


async def _is_configured(port: int | None, container: Container, view: View) -> bool:
    """Whether its command or a variable has this port. Unlike its sockets, these can be read during a backoff."""
    values = (each.value for each in (await variables_of(container, view)).values())
    return bool(re.search(rf"\b{port}\b", " ".join((*container.words, *values))))


async def _read_error(probe: _Probe, view: View) -> Observation:
    case = classify(probe.error, _ERRORS)
    commands = []
    if case in ("path", "protected") and (failure := await failure_of(probe.container, view)):
        case = "other" if failure.known in ("index", "permission") else case  # the log says why
    if case == "other" and "httpGet" in probe.spec:
        log = await log_of(probe.container, view)
        case = next((name for name, pattern in _LOGGED.items() if log.search(pattern)), case)
    if case == "bad_request" and probe.target.get("scheme") != "HTTPS" and await _is_tls_port(probe, view):
        case = "scheme"
    if case == "timeout" and "grpc" in probe.spec and "failed to connect" in probe.error and not probe.had_passed:
        # A server that is merely slow, such as a JVM that starts under a CPU limit, gives the same error.
        period = probe.period_of_slowness if probe.is_killing else probe.period
        return Observation("grpc" if probe.is_killing else "grpc/readiness", period=period)
    if case == "timeout" and await has_one_worker(probe.container, view):
        return Observation("one_worker", period=probe.period)
    if case == "timeout":
        commands = await probe.set_field("timeoutSeconds", 5 * probe.spec.get("timeoutSeconds", 1), view)
    elif case == "scheme":
        scheme = "HTTP" if probe.target.get("scheme") == "HTTPS" else "HTTPS"
        commands = await probe.set_field("httpGet.scheme", scheme, view)
    # A file that the application creates when it is ready is no fault at first.
    is_open = case in ("other", "errored", "timeout", "unhealthy") or (
        case == "command" and "executable" not in probe.error
    )
    period = probe.period if is_open else ONGOING
    named = "exit" if case == "other" and probe.words and probe.event else case
    if case in ("other", "unhealthy") and (probe.is_waiting or not probe.is_killing):
        is_starting = not probe.is_waiting and await _may_be_starting(probe.container, view)
        return Observation(f"{named}/starting" if is_starting else f"{named}/unready", period=period)
    if case == "timeout":  # it names no setting
        is_intermittent = probe.had_passed and bool(probe.container.status.get("ready"))
        case = "timeout/intermittent" if is_intermittent else case
        return Observation(case, commands=commands, period=probe.period_of_slowness)
    return Observation(named, commands=commands, period=period)


async def _may_be_starting(container: Container, view: View) -> bool:
    """Whether its log goes on without an error, as that of a database does while it creates its files."""
    log = without_probes(await log_of(container, view))
    return bool(log.times and log.since(view.now_s - GRACE_S).lines) and not await failure_of(container, view)


async def _is_tls_port(probe: _Probe, view: View) -> bool:
    """Many servers respond to plain HTTP on such a port with 400."""
    port, declared = port_number(probe.container.spec, probe.target["port"]), probe.container.spec.get("ports") or ()
    if port in _TLS_PORTS or any(
        each["containerPort"] == port and "https" in each.get("name", "") for each in declared
    ):
        return True
    return bool(re.search(rf"listen\s+(\S*:)?{port}\b[^;]* ssl\b", await read_program(probe.container, view)))


def _remove_hosts(container: Object) -> None:
    for target in probe_targets(container):
        target.pop("host", None)


def _set_port(old: int | str, new: int, container: Object) -> None:
    for target in probe_targets(container):
        if target.get("port") == old:
            target["port"] = new
