"""Decodes and validates the query of pods/log (upstream's PodLogOptions)."""

from collections.abc import Iterator, Mapping

from kajitori.api.errors import BadRequest, Invalid
from kajitori.api.field_errors import FieldError, forbidden, invalid, not_supported
from kajitori.api.schema.scalars import timestamp
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.rest.options import integer_of

_FLAGS = ("follow", "previous", "timestamps")
_NUMBERS = ("limitBytes", "sinceSeconds", "tailLines")
_STREAMS = ["All", "Stderr", "Stdout"]


def log_options(query: Query, pod_name: str) -> dict[str, str]:
    """The options in the form that the kubelet gets. Raises BadRequest and Invalid."""
    options = {name: "true" for name in _FLAGS if query.flag(name)}
    options |= {name: str(integer_of(query, name)) for name in _NUMBERS if query.get(name)}
    if stream := query.get("stream"):
        options["stream"] = stream
    if since := query.get("sinceTime"):
        try:
            options["sinceTime"] = timestamp(since)
        except (ValueError, OverflowError) as error:
            raise BadRequest(str(error)) from None
    if errors := list(_validate(options)):
        raise Invalid.of("", "PodLogOptions", pod_name, errors)
    return options


def _validate(options: Mapping[str, str]) -> Iterator[FieldError]:
    if (lines := int(options.get("tailLines", 0))) < 0:
        yield invalid("tailLines", lines, "must be greater than or equal to 0")
    if (limit := int(options.get("limitBytes", 1))) < 1:
        yield invalid("limitBytes", limit, "must be greater than 0")
    if "sinceSeconds" in options and "sinceTime" in options:
        yield forbidden("[]", "at most one of `sinceTime` or `sinceSeconds` may be specified")
    elif (seconds := int(options.get("sinceSeconds", 1))) < 1:
        yield invalid("sinceSeconds", seconds, "must be greater than 0")
    if options.get("stream", "All").capitalize() not in _STREAMS:
        yield not_supported("stream", options["stream"], _STREAMS)
