"""Access controls on a real Envoy: they mean what they mean in ingress-nginx, and nothing leads around them."""

import base64
import hashlib
import json
import socket

import pytest

from kajitori.api.meta import Object
from kajitori.network.ingress.annotations.parser import PREFIX
from tests.support.network.served import Served, at_host, secret, site
from tools.harness.echo import LOOPBACK

OFFICE = {"allowlist_source_range": "127.0.0.2/32"}
CHECK = "http://other.shop.svc.cluster.local/check"
USERS = secret("users", {"auth": b"anna:{SHA}" + base64.b64encode(hashlib.sha1(b"tulip").digest())})
BASIC = {"auth_type": "basic", "auth_secret": "users"}
ANNA = {"authorization": "Basic " + base64.b64encode(b"anna:tulip").decode()}


def test_the_origin_star_is_not_echoed(served: Served) -> None:
    served.serve(site(enable_cors="true", **OFFICE))
    for method, status in (("OPTIONS", 204), ("GET", 403)):
        response = served.ask(headers={"origin": "https://evil.test"}, method=method)
        assert (response.status, response.headers["access-control-allow-origin"]) == (status, "*")


def test_only_named_origins_are_echoed(served: Served) -> None:
    many = ", ".join(f"https://{n}.test" for n in range(7))
    served.serve(site(enable_cors="true", cors_allow_origin=f"{many}, https://*.a.test, https://*"))
    allowed = ("https://0.test", "https://6.test", "https://X.a.test")
    for origin in (*allowed, "https://x.y.a.test", "https://x.a.test.evil.test", "null", "https://evil"):
        for method in ("GET", "OPTIONS"):
            headers = served.ask(headers={"origin": origin}, method=method).headers
            got = headers["access-control-allow-origin"], headers["access-control-allow-credentials"]
            assert got == ((origin, "true") if origin in allowed else (None, None))
    assert ["'https://*' is not an origin" in notice for notice in served.notices] == [True]


@pytest.mark.parametrize(
    ("guarded", "asked"),
    [
        ("/v1/x:purge", "/v1/x%3Apurge"),
        ("/v1/x:purge", "/v1/x%3apurge/more"),
        ("/@me", "/%40me"),
        ("/é", "/%c3%a9"),
        ("/a b", "/a%20b"),
        ("/admin", "//admin"),
        ("/admin", "/%61dmin"),
        ("/admin", "/x/..//admin"),
        ("/admin", "/x/%2e%2E/admin"),
        ("/a/b", "/a///b?%"),
        *((f"/a{sign}b", f"/a{form}b") for sign in "!\"$&'()*+,;<=>[]^`{|}~" for form in (sign, f"%{ord(sign):02x}")),
    ],
)
def test_no_spelling_of_a_path_bypasses_a_guard(served: Served, guarded: str, asked: str) -> None:
    served.serve(site(guarded, kind="Prefix", **OFFICE), site(name="open"))
    assert [served.ask(asked, source=source).status for source in ("127.0.0.1", "127.0.0.2")] == [403, 200]


@pytest.mark.parametrize(
    ("pattern", "asked"),
    [("/a.b", "/a%3Fb"), ("/[a-z ]+$", "/a%20b"), (r"/a\sb", "/a%20b"), ("/[^a]b", "/%7Cb"), (r"/a\|b", "/a|b")],
)
def test_a_guarded_pattern_matches_the_decoded_path(served: Served, pattern: str, asked: str) -> None:
    served.serve(site(pattern, use_regex="true", **OFFICE), site(name="open"))
    assert served.ask(asked).status == 403


@pytest.mark.parametrize("namespace", ["shop", "strangers"])
def test_a_pattern_on_the_host_makes_guards_ignore_case(served: Served, namespace: str) -> None:
    served.serve(site("/admin", **OFFICE), at_host("shop.test", site("/", name="b", use_regex="true"), namespace))
    assert [served.ask(path).status for path in ("/ADMIN", "/Admin/x", "/other")] == [403, 403, 200]


def test_a_guarded_path_that_cannot_be_matched_stays_closed(served: Served) -> None:
    served.serve(site("/admin/(?!public).*", use_regex="true", **OFFICE), site(name="open"))
    assert [served.ask(path).status for path in ("/admin/users", "/shop")] == [503, 200]
    assert served.notices[0].startswith("paths that begin with /admin/ get 503")


@pytest.mark.parametrize(
    ("guarded", "other"),
    [
        (site("/admin", **OFFICE), at_host("shop.test", site("/admin", name="b", use_regex="true"), "strangers")),
        (site("/admin(/|$)(.*)", rewrite_target="/$2?u=$remote_user", **OFFICE), site(name="b")),
        (site("/admin/?(.*)", **OFFICE), site("/.*", name="b", use_regex="true")),
        (site("/admin", **OFFICE), site(name="b", server_alias="alias.test")),
        (site("/admin", **OFFICE), at_host("shop.test", site(name="b", server_alias="alias.test"), "strangers")),
    ],
)
def test_no_other_ingress_opens_a_guarded_path(served: Served, guarded: Object, other: Object) -> None:
    served.serve(guarded, other)
    host = other["metadata"]["annotations"].get(f"{PREFIX}server-alias", "shop.test")
    assert served.ask("/admin/users", host=host).status in (403, 503)


@pytest.mark.parametrize(
    ("notes", "expected", "notice"),
    [
        ({"allowlist_source_range": ""}, [503, 503], "allowlist-source-range is empty"),
        ({"allowlist_source_range": " ", "whitelist_source_range": "0.0.0.0/0"}, [503, 503], "is empty"),
        ({"allowlist_source_range": "", "whitelist_source_range": ""}, [503, 503], "is empty"),
        ({"denylist_source_range": ""}, [503, 503], "denylist-source-range is empty"),
        ({"whitelist_source_range": " "}, [503, 503], "whitelist-source-range is empty"),
        ({"whitelist_source_range": ""}, [200, 200], "restricts nothing"),
        ({"auth_url": ""}, [200, 200], "restricts nothing"),
        ({**OFFICE, "whitelist_source_range": "0.0.0.0/0"}, [403, 200], "is overridden by allowlist-source-range"),
        ({"allowlist_source_range": "", "whitelist_source_range": "127.0.0.2"}, [403, 200], ""),
    ],
)
def test_empty_and_renamed_source_ranges(
    served: Served, notes: dict[str, str], expected: list[int], notice: str
) -> None:
    served.serve(site(**notes))
    assert [served.ask(source=source).status for source in ("127.0.0.1", "127.0.0.2")] == expected
    assert notice in "".join(served.notices) and bool(notice) == bool(served.notices)


def test_an_old_exemption_does_not_widen_the_new_one(served: Served) -> None:
    limit = {"limit_rpm": "1", "limit_burst_multiplier": "1"}
    served.serve(site(**limit, limit_allowlist="127.0.0.2/32", limit_whitelist="0.0.0.0/0"))
    assert {served.ask(source="127.0.0.2").status for _ in range(5)} == {200}
    assert 503 in {served.ask(source="127.0.0.3").status for _ in range(5)}


def test_an_ingress_without_paths_gives_an_alias_and_reports_unused_guards(served: Served) -> None:
    bare = site(name="b", server_alias="alias.test", **OFFICE)
    del bare["spec"]["rules"][0]["http"]
    served.serve(site("/x"), bare)
    assert [served.ask(path, host="alias.test").status for path in ("/x", "/y")] == [200, 404]
    assert ["shop.test has no paths in this Ingress" in notice for notice in served.notices] == [True]


def test_header_names_with_punctuation_do_not_reach_the_backend(served: Served) -> None:
    served.serve(site())
    forged = {f"x{sign}auth{sign}user": "admin" for sign in "-_.!#$%&'*+^`|~"}
    assert [name for name in served.ask(headers=forged).seen["headers"] if "auth" in name] == ["x-auth-user"]


def test_the_number_of_origins_is_limited(served: Served) -> None:
    served.serve(site(enable_cors="true", cors_allow_origin=",".join(f"https://{n}.test" for n in range(5000))))
    responses = [served.ask(headers={"origin": f"https://{n}.test"}, method="OPTIONS") for n in (99, 100)]
    assert [one.headers["access-control-allow-origin"] for one in responses] == ["https://99.test", None]
    assert ["exceed the limit of 100" in notice for notice in served.notices] == [True]


def test_the_backend_does_not_get_the_password(served: Served) -> None:
    served.serve(site(**BASIC), USERS)
    denied = served.ask()
    assert (denied.status, denied.headers["www-authenticate"]) == (401, 'Basic realm="Authentication Required"')
    assert "authorization" not in served.ask(headers=ANNA).seen["headers"]


def test_external_authentication_decides(served: Served) -> None:
    served.serve(site("/a", auth_url=CHECK))
    statuses = {
        user: served.ask("//a", {"cookie": f"user={user}"}).status for user in ("anna", 401, 403, 302, 404, 503)
    }
    assert statuses == {"anna": 200, 401: 401, 403: 403, 302: 500, 404: 500, 503: 500}


def test_the_authentication_service_learns_the_request_and_names_the_user(served: Served) -> None:
    headers = {"kind": "ConfigMap", "metadata": {"namespace": "shop", "name": "h"}, "data": {"X-Realm": "$namespace"}}
    notes = {
        "auth_url": f"{CHECK}?for=$host",
        "auth_response_headers": "X-User, X-Role, X-Check-Saw",
        "auth_snippet": "proxy_set_header X-Forwarded-Host $http_host;",
        "auth_proxy_set_headers": "h",
    }
    served.serve(site(**notes), headers)
    forged = dict.fromkeys(("x-user", "x-role", "x-original-url", "x-forwarded-uri"), "forged")
    response = served.ask("/a?b", {"cookie": "user=anna", "content-length": "2", **forged}, method="POST", body=b"hi")
    seen = response.seen["headers"]
    assert (seen["x-user"], seen.get("x-role"), seen["content-length"]) == ("anna", None, "2")
    assert response.headers.get_all("set-cookie") == ["a=1", "b=2"]
    asked = json.loads(seen["x-check-saw"])
    expected = {
        ":path": "/check?for=shop.test",
        "host": "other.shop.svc.cluster.local",
        "x-original-url": "http://shop.test/a?b",
        "x-original-method": "POST",
        "x-forwarded-host": "shop.test",
        "x-realm": "shop",
    }
    assert expected.items() <= asked.items()
    assert "x-forwarded-uri" not in asked


@pytest.mark.parametrize(
    ("notes", "location"),
    [
        ({"auth_signin": "https://login.test/in"}, "https://login.test/in?rd=http://shop.test%2Fa%3Fb%3Dc"),
        ({"auth_signin": "https://$host/in?rd=$escaped_request_uri"}, "https://shop.test/in?rd=%2Fa%3Fb%3Dc"),
        (
            {"auth_signin": "https://login.test/?x=1", "auth_signin_redirect_param": "to"},
            "https://login.test/?x=1&to=http://shop.test%2Fa%3Fb%3Dc",
        ),
    ],
)
def test_a_user_without_a_session_is_sent_to_sign_in(served: Served, notes: dict[str, str], location: str) -> None:
    served.serve(site(auth_url=CHECK, **notes))
    response = served.ask("/a?b=c")
    assert (response.status, response.headers["location"]) == (302, location)
    assert response.headers.get_all("set-cookie") == ["a=1", "b=2"]


@pytest.mark.parametrize("url", ["https://$host/check", "http://$host/check", "http://login.localhost/check"])
def test_the_authentication_service_may_be_behind_the_same_ingress(served: Served, url: str) -> None:
    login = site("/check", name="b", service="other", server_alias="login.localhost")
    served.serve(site(auth_url=url), login)
    assert [served.ask(headers={"cookie": f"user={user}"}).status for user in ("anna", 403)] == [200, 403]


def test_a_request_for_authentication_neither_loops_nor_counts_as_local(served: Served) -> None:
    asking = site(auth_url="http://$host/check")
    served.serve(asking)
    assert served.ask(headers={"cookie": "user=anna"}).status == 500
    served.serve(asking, site("/check", name="b", allowlist_source_range="127.0.0.1"))
    assert [served.ask(path, {"cookie": "user=anna"}).status for path in ("/check", "/")] == [200, 403]


def test_an_auth_url_does_not_reach_other_ports_of_the_node(served: Served) -> None:
    served.serve(site(auth_url=f"http://127.0.0.1:{served.ports['other'][0]}/check"))
    assert served.ask(headers={"cookie": "user=anna"}).status == 503
    assert "is the node itself" in served.notices[0]


@pytest.mark.parametrize(
    ("satisfy", "expected"), [("any", [401, 200, 200, 200, 200]), ("all", [403, 401, 403, 403, 200])]
)
def test_satisfy(served: Served, satisfy: str, expected: list[int]) -> None:
    served.serve(site(satisfy=satisfy, auth_url=CHECK, auth_response_headers="x-user", **OFFICE, **BASIC), USERS)
    session = {"cookie": "user=anna"}
    tries = [({}, LOOPBACK), ({}, "127.0.0.2"), (ANNA, LOOPBACK), (session, LOOPBACK), (ANNA | session, "127.0.0.2")]
    responses = [served.ask(headers=headers | {"x-user": "root"}, source=source) for headers, source in tries]
    assert [response.status for response in responses] == expected
    assert all(response.seen["headers"].get("x-user") != "root" for response in responses if response.seen)


def test_a_script_that_fails_does_not_open_the_route(served: Served, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "kajitori.network.envoy.resources.scripts._text", lambda _: "function envoy_on_request() error('a defect') end"
    )
    served.serve(site("/a", auth_url=CHECK), site(name="open"))
    assert [served.ask(path, {"cookie": "user=anna"}).status for path in ("/a", "//a")] == [403, 400]


def test_a_client_has_one_rate_limit_for_all_paths(served: Served) -> None:
    limited = site("/a", "/b", limit_rpm="1", limit_burst_multiplier="2", limit_allowlist="127.0.0.3")
    served.serve(limited, site("/free", name="b"))
    assert [served.ask(path).status for path in ("/a", "/b", "//a", "/b", "/free")] == [200, 200, 200, 503, 200]
    assert served.ask("/a", source="127.0.0.2").status == 200
    assert {served.ask("/a", source="127.0.0.3").status for _ in range(5)} == {200}


def test_a_declined_upgrade_opens_no_tunnel_past_a_guard(served: Served) -> None:
    served.serve(site("/admin", **OFFICE), site(name="open"))
    offer = b"GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: upgrade\r\nUpgrade: made-up\r\n\r\n"
    with socket.create_connection((LOOPBACK, served.envoy.listen.http_port), 60) as connection:
        connection.sendall(offer + b"GET /admin HTTP/1.1\r\nHost: shop.test\r\nConnection: close\r\n\r\n")
        received = b"".join(iter(lambda: connection.recv(65536), b""))
    assert b'"path": "/"' in received
    assert b'"path": "/admin"' not in received
