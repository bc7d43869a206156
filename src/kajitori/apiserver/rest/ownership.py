"""The field manager of a request."""

from kajitori.apiserver.requests.types import RequestContext

MANAGER_MAX = 128


def manager_of(context: RequestContext, asked: str) -> str:
    """Return the request's field manager: the `fieldManager` parameter (`asked`), or the User-Agent up to its `/`."""
    if asked:
        return asked
    agent = context.headers.get("user-agent", "")
    return agent.partition("/")[0][:MANAGER_MAX] or "unknown"
