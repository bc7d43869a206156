"""A cached review is never used for another token, caller or request."""

from kajitori.kit.clock import VirtualClock
from kajitori.serving.reviews import Caller, Reviews
from tests.support.caches import assert_cache_agrees, vary

ATTRIBUTES = {"resourceAttributes": {"verb": "get", "resource": "nodes", "subresource": "stats"}}
ALLOWED = {"user": "ann", "groups": ["staff"], "uid": "1", "extra": {"a": ["b"]}, **ATTRIBUTES}


class Server:
    async def create(self, resource, review):
        spec = review["spec"]
        return {"status": {"allowed": spec == ALLOWED, "authenticated": True, "user": {"username": spec.get("token")}}}


async def test_cached_permission_equals_a_new_one():
    def create():
        reviews = Reviews(Server(), VirtualClock())
        return lambda arguments: reviews.allows(**arguments)

    arguments = {"caller": Caller("ann", ("staff",), "1", {"a": ["b"]}), **ATTRIBUTES}
    await assert_cache_agrees(create, arguments, vary(arguments))


async def test_cached_token_equals_a_new_one():
    await assert_cache_agrees(lambda: Reviews(Server(), VirtualClock()).bearer, "t" * 99, vary("t" * 99))
