"""`?timeout=` of a request: how long its client waits. A bad duration is rejected before anything is done."""

from kajitori.api.errors import BadRequest
from kajitori.api.values.go_durations import duration_ns
from kajitori.apiserver.requests.query import Query


def check_timeout(query: Query) -> None:
    """Raises BadRequest in upstream's wording."""
    text = query.get("timeout")
    if not text:
        return
    try:
        duration_ns(text)
    except ValueError as error:
        raise BadRequest(f"invalid timeout specified in the request URL - {error}") from None
