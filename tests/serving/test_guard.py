"""Checks who may read the pages of a component, by the rules of upstream's delegated authentication and
authorization."""

import asyncio
import json

import pytest

from kajitori.api.kinds.authentication import TOKEN_REVIEW
from kajitori.client.interface import Disconnected
from kajitori.kit.clock import VirtualClock
from kajitori.kit.http_messages import Request
from kajitori.serving.guard import Guard
from kajitori.serving.reviews import Caller

SCRAPER = {"username": "system:serviceaccount:monitoring:prometheus", "groups": ["system:serviceaccounts"]}
ADMIN = Caller("admin", ("system:masters",))


class ApiServer:
    """Accepts the token `good`, whose owner may read /metrics."""

    def __init__(self):
        self.asked = 0
        self.away = False

    async def create(self, resource, review):
        if self.away:
            raise Disconnected("connection refused")
        self.asked += 1
        spec = review["spec"]
        if resource is TOKEN_REVIEW:
            return {"status": {"authenticated": spec["token"] == "good", "user": SCRAPER}}
        wanted = {"path": "/metrics", "verb": "get"}
        return {"status": {"allowed": spec["user"] == SCRAPER["username"] and spec["nonResourceAttributes"] == wanted}}


def asked(guard, path, token="", certificate=None):
    """Returns the status of the rejection and its message, or 200 and ""."""
    headers = (("Authorization", f"Bearer {token}"),) if token else ()
    rejection = asyncio.run(guard.rejection(Request("GET", path, {}, headers), certificate))
    return (200, "") if rejection is None else (int(rejection.status), json.loads(rejection.body)["message"])


@pytest.mark.parametrize(
    ("path", "token", "certificate", "response"),
    [
        ("/healthz", "", None, (200, "")),
        ("/livez", "bad", None, (200, "")),
        ("/metrics", "good", None, (200, "")),
        ("/metrics", "", ADMIN, (200, "")),
        ("/metrics", "bad", None, (401, "Unauthorized")),
        ("/metrics", "", None, (403, 'forbidden: User "system:anonymous" cannot get path "/metrics"')),
        ("/flagz", "good", None, (403, f'forbidden: User "{SCRAPER["username"]}" cannot get path "/flagz"')),
    ],
)
def test_probes_are_open_and_the_api_server_decides_about_the_rest(path, token, certificate, response):
    assert asked(Guard(ApiServer(), VirtualClock()), path, token, certificate) == response


def test_review_results_are_cached_for_ten_seconds():
    server, clock = ApiServer(), VirtualClock()
    guard = Guard(server, clock)
    for _ in range(3):
        assert asked(guard, "/metrics", "good")[0] == 200
    assert server.asked == 2
    asyncio.run(clock.advance(10.0))
    server.away = True
    status, message = asked(guard, "/metrics", "good")
    assert status == 500
    assert "connection refused" in message
