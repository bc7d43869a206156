"""The text of a notification, which leaves the cluster and is read by people who may have no access to it. Pure.

A finding can quote logs and the values of variables. So its text is made anew from its case's template, with only those
parameters that are known to be harmless. Its evidence and its commands are never used.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from kajitori.kit.lists import list_first
from kajitori.kit.terminal import printable
from kajitori.kit.translations import FIELD, Message, fill, translate
from kajitori.notifications.problems import CLUSTER, Problem
from kajitori.why.cases import cases_of
from kajitori.why.explanation import Ref
from kajitori.why.findings import Cause, Change

OMITTED = "…"
_HARMLESS = frozenset(
    {"container", "pod", "workload", "node", "volume", "claim", "secret", "policy", "budget", "quota", "kind", "image"}
    | {"restarts", "code", "count", "limit", "time", "minutes", "timeout", "probe", "effect", "previous", "type"}
    | {"service", "status", "total", "percent", "size", "since", "until"}
)
"""Parameters that are the names of objects, or numbers from their status."""
_HARMLESS_IN_CHECK = {
    "probe-failure": {"port", "actual", "number"},
    "service-port": {"port", "target", "ports"},
    "missing-reference": {"name", "key"},
    "missing-claim": {"name"},
    "unschedulable": {"error", "change"},
    "workload-failed": {"error", "selector"},
}
_WITHOUT_USER_TEXT = ("machine-state", "node-down", "stopped-component", "full-disk", "volume-disk", "unbound-claim")
"""Checks whose parameters all come from the cluster's own components."""
_HARMLESS_FIELDS = ("image", "replicas")
_ASKED_BY_NAME = (
    *(("apps", kind) for kind in ("Deployment", "StatefulSet", "DaemonSet")),
    *(("batch", kind) for kind in ("CronJob", "Job")),
    *(("", kind) for kind in ("Pod", "Node")),
)
"""An object of any other kind may be the subject because it is missing, and `why` would then not find it."""
_LINE_MAX, _AFFECTED_MAX = 400, 5
_MARKUP = str.maketrans("@<>[]", "\N{FULLWIDTH COMMERCIAL AT}()()")
_DOT_OF_HOST = re.compile(r"(?<=\w)\.(?=[^\W\d]|\d+\.\d+\.\d)")


@dataclass(frozen=True, slots=True)
class Note:
    """`kind` is one of Apprise's types: failure, success or info."""

    title: str
    body: str
    kind: str


def neutralize(line: str) -> str:
    """Return a line in which no chat or mail program finds a mention or a link."""
    plain = printable(line)[:_LINE_MAX].translate(_MARKUP).replace("://", "[:]//")
    return _DOT_OF_HOST.sub("[.]", plain)


def describe_problem(problem: Problem, language: str, option: str) -> Note:
    """`option` selects the cluster in a command."""
    lines = [*_describe_cause(problem.cause, language)]
    # The destination of a namespace learns nothing about others.
    prefix = f" {problem.subject.namespace}/" if problem.subject.namespace else ""
    if affected := [each for each in problem.affected if prefix in each and each != str(problem.subject)]:
        affected.sort(key=lambda each: " kube-system/" in each)
        lines.insert(1, _label(Message("Affects"), list_first(affected, _AFFECTED_MAX)))
    lines.append(_label(Message("Run"), _choose_command(problem.subject) + option))
    return _make_note(Message(t"{_name(problem.subject)} has a problem"), lines, "failure", language)


def describe_end(subject: Ref, reported: str, language: str) -> Note:
    """`reported` is the line with the cause, as it was sent."""
    title = translate(Message(t"the problem of {_name(subject)} has ended"), language)
    heading = translate(Message("This was reported earlier:"), language)
    return Note(neutralize(title), f"{heading}\n{reported}", "success")


def summarize(notes: Sequence[Note], dropped: int, language: str, option: str) -> Note:
    title = Message(t"{len(notes) + dropped} more notifications")
    lines = [Message(t"{dropped} earlier ones were dropped")] if dropped else []
    ending = _make_note(title, [*lines, _label(Message("Run"), f"kajitori why -A{option}")], "info", language)
    return Note(ending.title, "\n".join([*(each.title for each in notes), ending.body]), "info")


def describe_test(language: str) -> Note:
    body = Message("Kajitori reports here when a problem has lasted two minutes, and when it has ended.")
    return _make_note(Message("this is a test"), [body], "info", language)


def _make_note(title: str, lines: Sequence[str], kind: str, language: str) -> Note:
    title, *lines = (neutralize(translate(each, language)) for each in (title, *lines))
    return Note(title, "\n".join(lines), kind)


def _name(subject: Ref) -> str:
    return Message("the cluster") if subject == CLUSTER else str(subject)


def _label(label: str, text: str) -> str:
    return Message(t"{label}: {text}")


def _describe_cause(cause: Cause | str, language: str) -> Iterator[str]:
    if isinstance(cause, str):
        yield _label(Message("Cause"), cause)
        return
    case = cases_of(cause.check)[cause.case]
    message, fix = (each[language] or each["en"] for each in (case.message, case.fix))
    shown = {name: translate(value, language) for name, value in cause.parameters.items() if _is_harmless(name, cause)}
    is_possible = cause.state == "unknown" or cause.is_unrecognized
    label = Message("Possible cause") if is_possible else Message("Cause")
    yield _label(label, fill(message, dict.fromkeys(FIELD.findall(message), OMITTED) | shown))
    if cause.change and cause.change.object.kind != "Node":  # its last change is a controller's reaction
        yield _label(Message("Changed"), _describe_change(cause.change))
    if fix and shown.keys() >= set(FIELD.findall(fix)):
        yield _label(Message("Fix"), fill(fix, shown))


def _is_harmless(parameter: str, cause: Cause) -> bool:
    if parameter in _HARMLESS or parameter in _HARMLESS_IN_CHECK.get(cause.check, ()):
        return True
    is_own_namespace = parameter == "namespace" and cause.root and cause.parameters[parameter] == cause.root.namespace
    return bool(is_own_namespace) or cause.check in _WITHOUT_USER_TEXT


def _describe_change(change: Change) -> str:
    # An account of `kajitori user` has the person's name as its last part.
    user = change.user.removeprefix("system:serviceaccount:kajitori-users:")
    text: str = replace(change, user=user).describe()
    for field in change.fields if change.type not in ("created", "deleted") else ():
        name = field["path"].rpartition(".")[2]
        if field["path"].startswith("spec.") and change.object.group == "apps" and name in _HARMLESS_FIELDS:
            text += f" ({name}: {field.get('old', '-')} → {field.get('new', '-')})"
    return text


def _choose_command(subject: Ref) -> str:
    """A name with a dot or another special character would not survive `neutralize`, or a shell."""
    if subject == CLUSTER:
        return "kajitori status"
    scope = f" -n {subject.namespace}" if subject.namespace else ""
    if re.fullmatch(r"[a-z0-9-]+", subject.name) and (subject.group, subject.kind) in _ASKED_BY_NAME:
        return f"kajitori why {subject.kind.lower()}/{subject.name}{scope}"
    return f"kajitori why{scope or ' -A'}"
