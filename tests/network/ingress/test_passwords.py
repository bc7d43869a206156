"""Basic authentication: the forms of hashes, and the answers to right and wrong passwords."""

import asyncio
import base64
from pathlib import Path

import pytest

from kajitori.api.meta import ObjectKey
from kajitori.kit.http_messages import Request
from kajitori.network.envoy.resources.settings import BasicAuth
from kajitori.network.ingress.password_server import Access, PasswordServer
from kajitori.network.ingress.passwords import is_password, read_users

APR1 = "$apr1$abcdefgh$bw9gEObk10asetVLiysIZ0"


@pytest.mark.parametrize(
    ("password", "hashed"),
    [
        (b"U*U", "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"),
        (b"password", "{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="),
        (b"geheim", APR1),
        (b"open", "{PLAIN}open"),
    ],
)
def test_only_the_right_password_matches_its_hash(password: bytes, hashed: str) -> None:
    assert is_password(password, hashed)
    assert not is_password(password + b"x", hashed)


def test_hash_with_an_excessive_cost_matches_nothing() -> None:
    assert not is_password(b"U*U", "$2a$31$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW")


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def test_users_are_read_from_an_htpasswd_file_or_a_map() -> None:
    file = {"data": {"auth": encoded(f"# staff\nanna:{APR1}\n\nben:x\n")}}
    assert read_users(file, BasicAuth("s")) == {"anna": APR1, "ben": "x"}
    assert read_users({"data": {"anna": encoded("x")}}, BasicAuth("s", by_user=True)) == {"anna": "x"}
    with pytest.raises(ValueError, match="it has no key auth"):
        read_users({"data": {}}, BasicAuth("s"))


@pytest.mark.parametrize(
    ("path", "credentials", "status"),
    [
        ("/shop/web/page", "anna:open", 200),
        ("/shop/web", "anna:open", 200),
        ("/shop/web/", "anna:shut", 401),
        ("/shop/web/", "eve:open", 401),
        ("/shop/web/", "", 401),
        ("/shop/gone/", "anna:open", 503),
        ("/", "anna:open", 503),
    ],
)
def test_envoy_gets_the_authentication_result(path: str, credentials: str, status: int, tmp_path: Path) -> None:
    access = {ObjectKey("shop", "web"): Access("Shop", {"anna": "{PLAIN}open"})}
    request = Request("GET", path, {}, (("Authorization", f"Basic {encoded(credentials)}"),))
    found, headers = asyncio.run(PasswordServer(tmp_path, access.get).check(request))
    assert (found, headers) == (status, {"www-authenticate": 'Basic realm="Shop"'} if status == 401 else {})
