"""The user that results from an issuer's claims, a webhook's response or a proxy's headers."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from kajitori.api.errors import Unauthorized
from kajitori.apiserver.authn import webhook
from kajitori.apiserver.authn.chain import OpaqueTokens
from kajitori.apiserver.authn.front_proxy import STANDARD
from kajitori.apiserver.authn.oidc.claims import ClaimRejected, Mapped, Mappings, Rule, user_of
from kajitori.apiserver.authn.static_tokens import StaticTokens
from kajitori.apiserver.authn.user_info import user_info
from kajitori.apiserver.external.expressions import compiled
from kajitori.apiserver.external.remote import RemoteError
from kajitori.apiserver.requests.interfaces import User
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.clock import VirtualClock

CLAIMS = {"sub": "jane", "email": "j@a.test", "email_verified": "true", "id": "7", "roles": ["a", ""], "count": 1}
INFO = {"username": "jane", "uid": "7", "groups": ["a"], "extra": {"a.test/b": ["c"]}}
JANE = User("jane", ("a",), "7", {"a.test/b": ("c",)})


def cel(text):
    return compiled(text, ("user" if "user." in text else "claims",))


def fail(_):
    raise ValueError("no such key")


FULL = Mappings(
    username=Mapped(expression=cel("claims.sub")),
    groups=Mapped(expression=cel("claims.roles")),
    uid=Mapped(expression=cel("claims.id")),
    extra={"a.test/b": cel("'c'"), "a.test/empty": cel("''")},
    user_rules=[Rule(expression=lambda variables: variables == {"user": INFO})],
)


def test_each_field_of_the_user_may_come_from_a_claim_or_an_expression():
    assert user_of(CLAIMS | {"jti": ""}, FULL) == user_of(CLAIMS | {"jti": 1}, FULL) == JANE
    by_claims = Mappings(username=Mapped("sub", "u:"), groups=Mapped("roles", "g:"), uid=Mapped("id"))
    assert user_of(CLAIMS, by_claims) == User("u:jane", ("g:a", "g:"), "7")
    assert user_of({"email": "j@a.test"}, Mappings(username=Mapped("email"))) == User("j@a.test")


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"username": Mapped("email")}, "the email is not verified"),
        ({"username": Mapped("count")}, "the username (count) must be a string that is not empty"),
        ({"username": Mapped(expression=cel("''"))}, "the username (expression) must be a string that is not empty"),
        ({"username": Mapped(expression=fail)}, "username: no such key"),
        ({"groups": Mapped("count")}, "the claim count must be a string or a list of strings"),
        ({"groups": Mapped(expression=cel("[1]"))}, "groups must be a string or a list of strings"),
        ({"groups": Mapped(expression=fail)}, "groups: no such key"),
        ({"uid": Mapped("count")}, "the uid must be a string"),
        ({"uid": Mapped(expression=fail)}, "uid: no such key"),
        ({"extra": {"a": fail}}, "extra a: no such key"),
        ({"claim_rules": [Rule("id", "8")]}, "the claim id must be '8'"),
        ({"claim_rules": [Rule(expression=cel("claims.count"))]}, "a claim validation rule is not met"),
        ({"claim_rules": [Rule(expression=cel("false"), message="no")]}, "no"),
        ({"claim_rules": [Rule(expression=fail)]}, "claim validation rule: no such key"),
        ({"user_rules": [Rule(expression=cel("user.uid"))]}, "a user validation rule is not met"),
        ({"user_rules": [Rule(expression=cel("false"), message="no")]}, "no"),
        ({"user_rules": [Rule(expression=fail)]}, "user validation rule: no such key"),
    ],
)
def test_claims_are_rejected(change, message):
    with pytest.raises(ClaimRejected) as caught:
        user_of(CLAIMS, replace(FULL, **change))
    assert str(caught.value) == message


def test_user_info_has_all_fields_that_are_set():
    assert (user_info(JANE), webhook.user_of(INFO)) == (INFO, JANE)
    assert (user_info(User("a")), webhook.user_of({"username": "a"})) == ({"username": "a"}, User("a"))


@pytest.mark.parametrize("change", [{"username": ""}, {"username": 1}, {"groups": "a"}, {"extra": ["a"]}])
def test_malformed_user_info_is_rejected(change):
    with pytest.raises(RemoteError):
        webhook.user_of(INFO | change)


async def test_webhook_gets_a_token_review_unless_the_token_is_too_long():
    caller = AsyncMock(**{"post.return_value": {"status": {"authenticated": True, "user": INFO}}})
    tokens, longest = webhook.WebhookTokens(caller, ["own"], VirtualClock()), "a" * webhook.TOKEN_BYTES_MAX
    assert await tokens.authenticate(longest + "a") is None
    assert await tokens.authenticate(longest) == (JANE, ("own",))
    spec = {"token": longest, "audiences": ["own"]}
    caller.post.assert_awaited_once_with(
        {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": spec}
    )


async def test_token_without_audiences_is_valid_only_for_this_server():
    tokens = OpaqueTokens({"t": JANE}.get, ["a", "b"])
    assert await tokens.authenticate("other") is None
    assert await tokens.authenticate("t") == (JANE, ("a", "b"))
    assert await tokens.authenticate("t", ["b", "c"]) == (JANE, ("b",))
    with pytest.raises(Unauthorized):
        await tokens.authenticate("t", ["c"])


def test_headers_of_a_proxy_may_be_repeated_and_are_utf_8():
    names, text = replace(STANDARD, extra_prefixes=("X-A-", "X-B-")).lowered(), "é".encode().decode("latin-1")
    headers = {"x-remote-user": f"{text}\nb", "x-remote-group": "a\n\n\xff", "x-a-k%2f": "1\n2", "x-b-k/": text}
    assert names.user_of(headers) == User("é", ("a", "\ufffd"), "", {"k/": ("1", "2", "é")})
    assert names.user_of({"x-remote-user": "\nb"}) is None


def test_token_file_must_be_utf_8(tmp_path):
    (tmp_path / "tokens").write_bytes("t,é,1".encode("latin-1"))
    with pytest.raises(BadConfiguration, match="line 1: the file is not in UTF-8"):
        StaticTokens.read(tmp_path / "tokens")
