"""Events of core/v1 and events.k8s.io/v1, which are the same kind. The newer API has stricter rules.

An event with an `eventTime` must have a reporting controller, a reporting instance, an action and a reason. Without
one, only its namespace is checked. Events of events.k8s.io need an `eventTime`. Field names in errors are those of
core/v1.
"""

from kajitori.api.conversions.events import to_core
from kajitori.api.errors import Invalid
from kajitori.api.field_errors import FieldError, first_errors, invalid, required
from kajitori.api.formats import subdomain_errors
from kajitori.api.meta import Object
from kajitori.api.selectors import label_key_errors
from kajitori.api.validation import immutability
from kajitori.api.validation.checks import Errors, must

_NOTE_BYTES_MAX, _NAME_BYTES_MAX = 1024, 128
_OLD_FIELDS = ("firstTimestamp", "lastTimestamp", "count")


def validate_event(event: Object) -> list[FieldError]:
    return first_errors(_event(event, "reportingComponent"))


def prepare_event(event: Object) -> None:
    """Raises Invalid. This runs before the name is checked, because upstream checks the name of a core/v1 event
    last."""
    if errors := validate_event(event):
        raise Invalid.of("", "Event", event["metadata"].get("name") or "", errors)


def validate_new_event(event: Object) -> list[FieldError]:
    """Validates a new event of events.k8s.io."""
    core = to_core(event)
    return [*first_errors(_event(core, "reportingController")), *first_errors(_strict(core))]


def revalidate_new_event(new: Object, old: Object) -> list[FieldError]:
    """Validates an update through events.k8s.io: the rules for all events, and the newer ones for a series that has
    changed."""
    event = to_core(new)
    errors = first_errors(_event(event, "reportingController"))
    if new.get("series") != old.get("series"):
        errors += _series(event)
    return errors + immutability.validate_event_update(new, old)


def _event(event: Object, controller_field: str) -> Errors:
    namespace = event["metadata"].get("namespace") or ""
    of_object = (event.get("involvedObject") or {}).get("namespace")
    if event.get("eventTime"):
        if not of_object and namespace not in ("default", "kube-system"):
            yield _other_namespace("")
        yield from _reported(event, controller_field)
    elif (of_object or "default") != namespace and (of_object or namespace):
        yield _other_namespace(of_object or "")
    yield from must("namespace", namespace, subdomain_errors(namespace))


def _other_namespace(of_object: str) -> FieldError:
    return invalid("involvedObject.namespace", of_object, "does not match event.namespace")


def _reported(event: Object, controller_field: str) -> Errors:
    controller = event.get("reportingComponent") or ""
    if not controller:
        yield required(controller_field)
    yield from must(controller_field, controller, label_key_errors(controller))
    for field in ("reportingInstance", "action", "reason"):
        text = event.get(field) or ""
        if not text:
            yield required(field)
        yield from _bounded(field, text, _NAME_BYTES_MAX)
    # A Go client cuts a long message at the limit, even inside a character. Each such byte has become three.
    message = (event.get("message") or "").replace("\N{REPLACEMENT CHARACTER}", "?")
    yield from _bounded("message", message, _NOTE_BYTES_MAX)


def _bounded(path: str, text: str, most: int) -> Errors:
    if len(text.encode()) > most:
        yield invalid(path, "", f"can have at most {most} characters")


def _series(event: Object) -> Errors:
    series = event.get("series")
    if series is not None:
        if series.get("count", 0) < 2:
            yield invalid("series.count", "", "should be at least 2")
        if not series.get("lastObservedTime"):
            yield required("series.lastObservedTime")


def _strict(event: Object) -> Errors:
    yield from _series(event)
    if not event.get("eventTime"):
        yield required("eventTime")
    kind = event.get("type") or ""
    if kind not in ("Normal", "Warning"):
        yield invalid("type", "", f"has invalid value: {kind}")
    for field in _OLD_FIELDS:
        if event.get(field):
            yield invalid(field, "", "needs to be unset")
    if any((event.get("source") or {}).values()):
        yield invalid("source", "", "needs to be unset")
