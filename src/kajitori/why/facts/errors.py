"""The error on which a container fails, and the well-known errors that a log may show."""

import re
import tomllib
from collections.abc import Mapping
from dataclasses import replace
from importlib.resources import files
from itertools import filterfalse
from typing import NamedTuple

from kajitori.api.meta import Object, name_of, uid_of
from kajitori.kit.translations import Message
from kajitori.why.explanation import Evidence
from kajitori.why.facts.access_log import (
    find_failed_request,
    find_failing_path,
    is_rejection,
    is_response,
    without_probes,
)
from kajitori.why.facts.containers import NOT_STARTED, Container, containers
from kajitori.why.facts.controllers import is_platform
from kajitori.why.facts.credentials import mask_for
from kajitori.why.facts.log_groups import Group
from kajitori.why.facts.log_text import REPEATED, Log, is_success
from kajitori.why.facts.logs import NETWORK_ERROR, log_of
from kajitori.why.facts.mounts import mount_at
from kajitori.why.facts.severity import Severity
from kajitori.why.facts.variables import variables_of
from kajitori.why.facts.visitors import is_judged_by_record
from kajitori.why.view import View

KNOWN_ERRORS: Mapping[str, Object] = tomllib.loads(
    (files("kajitori.why") / "cases/known-errors.toml").read_text("utf-8")
)
"""The first that matches a line applies."""
_PATTERNS = {name: re.compile(each["pattern"]) for name, each in KNOWN_ERRORS.items()}
OF_A_CALL = ("connection", "hangup", "server_error")
"""The known errors that follow from a fault of a server, or of the way to it."""
_GROUPS_MAX = 200
_SHUTDOWN_S = 120
"""A process that goes on logging for longer than this after an error has not exited because of it."""
_TRANSIENT = ("connection", "api_server", "hangup", "server_error", "peers", "kind")
_OF_VISITORS = ("signature", "origin", "large_header")
"""Anybody can cause these errors with a request."""
_OF_THE_SPEC = ("file", "permission", "read_only", "variable", "syntax", "database_file", "child_killed", "credentials")
"""These errors count also as warnings, with which a program falls back to a default."""
_TELEMETRY = re.compile(
    r"(?i)(export|send|upload|report|flush)\w* (\w+ )?(spans?|traces|metrics)\b|(traces|span|metrics) export"
)
"""A program says that it could not deliver its traces or metrics."""
_LOGIN = re.compile(r"(?i)\b(log.?in|sign.?in|password|authentication)\b")
_WHO = re.compile(
    r"""(?i)\b(?:(?:for|of) (?:user(?:name)? )?|user(?:name)?\W{1,3}|from (?=\d)|ip\W{1,3})['"]?([\w.@-]+)"""
)
_OF_A_SERVER = re.compile(
    r"(?i)postgres|psycopg|\bpq:|\bPG::|password authentication failed for|mysql|maria|mongo|redis|valkey|amqp|rabbit"
    r"|kafka|sasl|ldap|smtp|database|\bdb\b|sql|connect|dial|server|broker|upstream|access denied for user|WRONGPASS"
    r"|NOAUTH|://|[a-z]:\d{2,5}\b|api.?key|token"
    r"|\b401\b|\bcall|\berror \d{4,}"
)
"""The words by which a failed login is one of the program itself, at its server."""
_READ_VARIABLE = re.compile(r"""(?:process\.env\.|(?:getenv|environ\.get)\(['"])(\w+)""")
_PORT = r"(?:[a-z]|\.\d{1,3}):\d{2,5}\b"
_NOT_VARIABLES = ("ERROR", "FATAL", "WARN", "WARNING", "INFO", "CRITICAL", "PANIC")
_ABOUT_A_VARIABLE = re.compile(r"(?i)variable|\benv|KeyError|not set|is required|must be set")


class LoggedError(NamedTuple):
    """`line` is empty if a container has exited without a word. `known` is a key of KNOWN_ERRORS, or empty."""

    line: str
    known: str
    evidence: Evidence
    variable: str = ""
    is_lasting: bool = True
    """False if the container has logged it in passing, as healthy programs do now and then."""


async def failure_of(container: Container, view: View) -> LoggedError | None:
    """That of its last exit, or the error that the log of a running container shows."""
    key = ("failure", uid_of(container.pod), container.name, bool(container.failure(view.now_s)))
    log = await log_of(container, view)
    return await view.once(key, lambda: _find_failure(container, log, view))


async def list_failures(pod: Object, view: View) -> list[tuple[Container, LoggedError]]:
    """Return the containers that have an error, each with that."""
    return [(each, failure) for each in containers(pod) if (failure := await failure_of(each, view))]


async def _find_failure(container: Container, log: Log, view: View) -> LoggedError | None:
    if ended := container.failure(view.now_s):
        if log.lines:
            return _explain_exit(log.since(max(log.times.values(), default=0) - _SHUTDOWN_S))
        failure = recognized(Message("last termination"), [(ended.get("message") or "").strip()])
        # A program that never started has written and mounted nothing: these are the runtime's errors.
        is_of_setup = failure.known == "read_only" or "error mounting" in failure.line
        return failure._replace(known="") if is_of_setup and ended.get("reason") in NOT_STARTED else failure
    found = _find_lasting_error(container, log) or _find_passing_error(container, log)
    if found and await is_judged_by_record(found.line, container.pod, view):
        lines, earlier = (list(filterfalse(is_rejection, each)) for each in (log.lines, log.earlier))
        log = replace(log, lines=lines, earlier=earlier)
        found = _find_lasting_error(container, log) or _find_passing_error(container, log)
    if found is None:
        return None
    if container.status.get("ready") and await _is_login_of_a_user(container, found.line, view):
        line = (await mask_for(container.pod, view)).hide(found.line)
        view.note(
            Message(t"{name_of(container.pod)} logs failed logins, which are taken for those of its users: {line}")
        )
        return None
    return found


def _find_lasting_error(container: Container, log: Log) -> LoggedError | None:
    """From the strongest sign to the weakest. A response says less than the error that has caused it."""
    error = log.current_error(is_strict=True)
    if not is_platform(container.pod) and (not error or is_response(error)):
        error = log.lasting_error() or error or find_failing_path(log)
    if not error:
        return None
    failure = recognized(log.source, [log.continued(error)])
    return failure if not container.status.get("ready") or _disturbs_work(failure, container, log) else None


def _disturbs_work(failure: LoggedError, container: Container, log: Log) -> bool:
    """Whether an error of a ready container is more than its usual noise."""
    if is_about_telemetry(failure.line) and NETWORK_ERROR.search(failure.line):
        return False  # it works without its collector
    # Healthy programs log an error now and then, and those of the platform do so all the time.
    # The latter also poll for the kinds of optional add-ons.
    is_dense = len(log.recent_errors()) >= REPEATED
    if is_platform(container.pod):
        return is_dense and failure.known not in ("", "kind")
    # A failed request may log many other lines around its error.
    is_telling = failure.known not in ("", *_OF_VISITORS)
    return bool(is_telling or is_dense or is_response(failure.line) or log.lasting_error(Severity.ERROR))


def _find_passing_error(container: Container, log: Log) -> LoggedError | None:
    """Return the most telling error in a log that has no lasting one."""
    log = without_probes(log)
    error = log.current_error(is_strict=False) or log.lasting_error()
    if not is_platform(container.pod) and (not error or is_response(error)):
        gravest = sorted(log.groups, key=lambda each: -each.severity)[:_GROUPS_MAX]
        error = next((each.line for each in gravest if _outlasts_start(each, log)), "") or error
        error = error or find_failed_request(log)
    return recognized(log.source, [log.continued(error)])._replace(is_lasting=False) if error else None


def is_about_telemetry(text: str) -> bool:
    return bool(_TELEMETRY.search(text))


async def _is_login_of_a_user(container: Container, line: str, view: View) -> bool:
    """Whether a server has turned away one of its users. That is its job. The line then names no server, but a user
    or a client that is not in the container's own variables."""
    is_rejection = _LOGIN.search(line) and (_PATTERNS["credentials"].search(line) or "failed" in line.lower())
    if not is_rejection or _OF_A_SERVER.search(line) or not (names := set(_WHO.findall(line))):
        return False
    return names.isdisjoint(each.value for each in (await variables_of(container, view, with_secrets=True)).values())


def has_followed_fix(container: Container, failure: LoggedError) -> bool:
    """Whether the container already has what the fix of its known error advises."""
    match failure.known:
        case "variable":
            return any(each["name"] == failure.variable for each in container.spec.get("env") or ())
        case "permission":
            return container.security("fsGroup") is not None
        case "temporary":
            return mount_at(container, "/tmp") is not None  # noqa: S108
    return False


def _outlasts_start(group: Group, log: Log) -> bool:
    """Whether an error that a process has survived still matters. A server that was not up yet may be by now."""
    known = recognized("", [group.line]).known
    if known in _TRANSIENT or NETWORK_ERROR.search(group.line) or is_response(group.line):
        return False
    if (
        not known
        and group.line in log.statements
        and any(map(is_success, log.statements[log.statements.index(group.line) :]))
    ):
        return False
    return group.severity is Severity.ERROR or (group.severity >= Severity.TROUBLE and known in _OF_THE_SPEC)


def _explain_exit(log: Log) -> LoggedError:
    lines = [log.continued(each) for each in log.last_errors() or [log.gist]]
    failure = recognized(log.source, lines)
    if failure.known == "connection" and not re.search(rf"{_PORT}|Unknown ?Host|ENOTFOUND", failure.line):
        # Java names the server only in the exception that wraps the cause.
        wrapping = (recognized(log.source, [each]) for each in lines if re.search(_PORT, each))
        return next((each for each in wrapping if each.known == "connection"), failure)
    if failure.known == "file" and "/" not in failure.line:  # Redis names the setting in the lines before
        return recognized(log.source, [max((each for each in lines if failure.line in each), key=len)])
    if failure.known == "option":  # a parser that has stumbled also rejects the options that follow
        return next(one for each in reversed(lines) if (one := recognized(log.source, [each])).known == "option")
    if failure.known == "url" and (unset := log.search(_PATTERNS["undefined"])):
        failure = recognized(log.source, [unset.string])
    if failure.known in ("", "undefined") and (name := _find_setting(failure.line, log)):
        return failure._replace(known="variable", variable=name)
    # The last of several errors is often only the consequence.
    return failure if failure.known else recognized(log.source, [" / ".join(list(dict.fromkeys(lines))[2::-1])])


def _find_setting(line: str, log: Log) -> str:
    """The missing variable, if only pydantic's field or a quoted line of source code shows it."""
    if field := re.search(r"validation errors? for \w*(?:Settings|Config) (\w+) Field required", line):
        return field[1].upper()
    names = set(_READ_VARIABLE.findall("\n".join(log.lines))) if re.search(r"\b(undefined|None)", line) else set()
    return names.pop() if len(names) == 1 else ""


def recognized(source: str, lines: list[str]) -> LoggedError:
    """The first of the lines that is a known error, or else the first."""
    for line in lines:
        for name, pattern in _PATTERNS.items():
            if match := pattern.search(line):
                variable = (match[1] or match[2]) if name == "variable" else ""
                is_variable = "_" in variable or (variable not in _NOT_VARIABLES and _ABOUT_A_VARIABLE.search(line))
                if is_variable or not variable:
                    return LoggedError(line, name, Evidence(source, line), variable)
    return LoggedError(lines[0], "", Evidence(source, lines[0]))


def classify(error: str, patterns: Mapping[str, str], otherwise: str = "other") -> str:
    """Return the first case whose pattern occurs in a component's error."""
    return next((case for case, pattern in patterns.items() if re.search(pattern, error)), otherwise)
