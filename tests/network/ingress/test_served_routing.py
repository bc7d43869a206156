"""Paths, rewrites, redirects and headers on a real Envoy. The expected values are those of ingress-nginx."""

import json

import pytest
from cryptography.hazmat.primitives.asymmetric import ec

from tests.support.network.ingresses import key_pair
from tests.support.network.served import Served, any_server, at_host, secret, site


@pytest.mark.parametrize(
    ("path", "target", "asked", "expected"),
    [
        ("/", "/", "/static/app.js", "/static/app.js"),
        ("/shop", "/shop", "/shop/cart", "/shop/cart"),
        ("/shop", "/", "/shop/cart?a=b", "/?a=b"),
        ("/", "/$1", "/anything", "/"),
        ("/api(/|$)(.*)", "/$2", "/API//a%3Ab%20c?x=%2F", "/a:b%20c?x=%2F"),
        ("/(.*)", "/index.php?page=$1", "/news?lang=de", "/index.php?page=news&lang=de"),
        ("/(.*)", "/index.php?page=$1?", "/news?lang=de", "/index.php?page=news"),
        ("/(.*)", "/index.php?page=$1", "/a%26admin=1", "/index.php?page=a%26admin=1"),
        ("/v1(/.*)", "$1", "/v1/a?b", "/a?b"),
        ("/(a)?(.*)", "/$host/$1/$2", "/b", "/shop.test//b"),
        ("/é/(.*)", "/$1", "/%c3%a9/x", "/x"),
    ],
)
def test_rewrites(served: Served, path: str, target: str, asked: str, expected: str) -> None:
    served.serve(site(path, rewrite_target=target))
    assert served.path_for(asked) == expected
    assert served.notices == []


def test_backend_gets_the_original_path(served: Served) -> None:
    served.serve(site("/photos", "/resize", "/a b", "/a|b^"), site(name="b", service="other"))
    for path in ("/photos//cat.jpg", "/resize/https://a.test/b%2Fc?u=//%20", "//photos", "/a%20b", "/a%7Cb%5E"):
        seen = served.ask(path).seen
        assert (seen["path"], [seen["port"]]) == (path, served.ports["web"])
    assert [served.path_for(path) for path in ("/a%zz", "/a%00", "/a%2F..%2F..%2Fb")] == [400] * 3


@pytest.mark.parametrize(
    ("notes", "asked", "expected"),
    [
        ({"permanent_redirect": "https://new.test/home"}, "/a?b=c", (301, "https://new.test/home")),
        ({"permanent_redirect": "https://new.test$request_uri"}, "/a//b?c", (301, "https://new.test/a//b?c")),
        ({"temporal_redirect": "/b", "temporal_redirect_code": "307"}, "/a", (307, "http://shop.test/b")),
        ({"temporal_redirect": "/b", "relative_redirects": "true"}, "/a", (302, "/b")),
        ({"rewrite_target": "https://new.test/$1"}, "/news?a=b", (302, "https://new.test/news?a=b")),
        ({"app_root": "/home"}, "/?a=b", (302, "http://shop.test/home")),
    ],
)
def test_redirects(served: Served, notes: dict[str, str], asked: str, expected: tuple[int, str]) -> None:
    served.serve(site("/(.*)" if "rewrite_target" in notes else "/a", **notes))
    assert served.moved(asked) == expected


def test_a_redirect_with_an_unknown_variable_is_reported(served: Served) -> None:
    served.serve(site(permanent_redirect="https://new.test$geoip_city"))
    assert served.ask().status == 200
    assert "has the variable $geoip_city, which is not supported" in served.notices[0]


@pytest.mark.parametrize(
    "tls",
    [
        {"hosts": ["shop.test"], "secretName": "wildcard"},
        {"hosts": ["*.test"], "secretName": "wildcard"},
        {"hosts": ["elsewhere.test"], "secretName": "wildcard"},
        {"hosts": ["shop.test"], "secretName": "missing"},
        {"hosts": ["shop.test"]},
    ],
)
def test_hosts_with_tls_are_redirected_to_https(served: Served, tls: dict[str, object]) -> None:
    pair = key_pair(ec.generate_private_key(ec.SECP256R1()), "*.test")
    paths = site("/", "/.well-known/acme-challenge/x", ssl_redirect="true", spec={"tls": [tls]})
    served.serve(paths, secret("wildcard", dict(zip(("tls.crt", "tls.key"), pair, strict=True))))
    assert served.moved("/a/?b", host="Shop.test:8080") == (
        308,
        f"https://shop.test:{served.envoy.listen.https_port}/a/?b",
    )
    assert served.ask(tls=any_server()).status == served.ask("/.well-known/acme-challenge/x").status == 200


def test_https_is_forced_or_needs_tls(served: Served) -> None:
    served.serve(
        site("/a", ssl_redirect="true"),
        site("/b", name="b", force_ssl_redirect="true", preserve_trailing_slash="false"),
    )
    assert served.moved("/a") == (200, None)
    assert served.moved("/b/") == (308, f"https://shop.test:{served.envoy.listen.https_port}/b")


def test_www_is_redirected_unless_an_ingress_has_it(served: Served) -> None:
    both = site(from_to_www_redirect="true"), at_host("www.blog.test", site(name="b", from_to_www_redirect="true"))
    served.serve(*both)
    assert served.moved("/a?b", host="www.shop.test:8080") == (308, "http://shop.test:8080/a?b")
    assert served.moved("/a", host="blog.test") == (308, "http://www.blog.test/a")
    served.serve(*both, at_host("blog.test", site(name="c")))
    assert served.moved(host="blog.test") == (200, None)


def test_a_wildcard_host_ignores_case(served: Served) -> None:
    served.serve(at_host("*.shop.test", site()))
    assert [served.ask(host=host).status for host in ("a.SHOP.test", "a.b.shop.test")] == [200, 404]


def test_variables_in_headers_for_the_backend(served: Served) -> None:
    snippet = 'proxy_set_header X-Who "$cookie_user $arg_q 100%"; # a comment\nmore_set_input_headers "X-Gone:";'
    served.serve(
        site(
            "/(a|b)/(.*)",
            rewrite_target="/$2",
            x_forwarded_prefix="/$1",
            upstream_vhost="$service_name.$namespace.${http_x_zone}",
            configuration_snippet=snippet,
        )
    )
    sent = {"cookie": "x=1; user=${host}", "x-gone": "1", "x-zone": "eu", "proxy": "evil", "x_real_ip": "6.6.6.6"}
    seen = served.ask("/b//c?q=7", sent | {"x-scheme": "https"}).seen
    assert seen["path"] == "/c?q=7"
    expected = {"x-forwarded-prefix": "/b", "host": "web.shop.eu", "x-who": "${host} 7 100%", "x-scheme": "http"}
    assert expected.items() <= seen["headers"].items()
    assert seen["headers"]["x-forwarded-host"] == "shop.test"
    assert not {"x-gone", "proxy", "x_real_ip"} & seen["headers"].keys()
    assert not [name for name in seen["headers"] if "kajitori" in name]


def test_uri_is_the_rewritten_path_and_request_uri_the_original(served: Served) -> None:
    snippet = 'proxy_set_header X-Paths "$uri $request_uri";'
    served.serve(site("/api/(.*)", rewrite_target="/v2/$1", configuration_snippet=snippet))
    seen = served.ask("/api/users?page=2").seen
    assert (seen["path"], seen["headers"]["x-paths"]) == ("/v2/users?page=2", "/v2/users /api/users?page=2")


def test_responses_are_edited(served: Served) -> None:
    headers = {"kind": "ConfigMap", "metadata": {"namespace": "shop", "name": "h"}, "data": {"X-Price": "$5"}}
    served.serve(
        site(
            configuration_snippet='more_set_headers "X-Host: $host" "X-Frame-Options: DENY";'
            " more_clear_headers Server;",
            custom_headers="shop/h",
            proxy_redirect_from="http://inner/",
            proxy_redirect_to="https://$host/app/",
            proxy_cookie_path="/ /app/",
            proxy_cookie_domain="inner shop.test",
        ),
        headers,
    )
    cookies = [("set-cookie", "a=1; Path=/x; Domain=.Inner"), *(("set-cookie", f"c{n}=1") for n in range(120))]
    got = served.ask(headers={"x-respond-with": json.dumps([("location", "http://inner/a"), *cookies])}).headers
    assert [got[name] for name in ("x-host", "x-frame-options", "x-price", "server")] == [
        "shop.test",
        "DENY",
        "$5",
        None,
    ]
    assert got["location"] == "https://shop.test/app/a"
    assert got.get_all("set-cookie") == ["a=1; Path=/app/x; Domain=.shop.test", *(value for _, value in cookies[1:])]


def test_every_upgrade_is_passed_on(served: Served) -> None:
    served.serve(site())
    for protocol in ("websocket", "DERP", "made-up/1"):
        response = served.ask(headers={"connection": "upgrade", "upgrade": protocol, "x-switch": "yes"})
        assert (response.status, response.headers["upgrade"]) == (101, protocol)
    for protocol in ("TLS/1.2", "made-up/1"):
        assert served.ask(headers={"connection": "upgrade", "upgrade": protocol}).seen["path"] == "/"
    assert "upgrade" not in served.ask(headers={"x-kajitori-upgrade": "websocket"}).seen["headers"]


def test_a_session_cookie_is_for_the_path_of_its_rule(served: Served) -> None:
    served.serve(site("/a/", service="both", affinity="cookie", session_cookie_max_age="9", session_cookie_expires="9"))
    first = served.ask("/a")
    cookie, *attributes = first.headers["set-cookie"].split("; ")
    assert {"Path=/a", "Max-Age=9"} <= set(attributes)
    assert {served.ask("/a//b", {"cookie": cookie}).seen["port"] for _ in range(4)} == {first.seen["port"]}
    assert served.notices == []


def test_a_key_always_reaches_the_same_pod(served: Served) -> None:
    served.serve(site(service="both", upstream_hash_by="$arg_user-x"))
    ports = [{served.ask(f"/{n}?user={user}").seen["port"] for n in range(4)} for user in range(30)]
    assert all(len(one) == 1 for one in ports)
    assert set().union(*ports) == set(served.ports["both"])


def test_a_streamed_body_is_limited_by_the_rule_of_its_canonical_path(served: Served) -> None:
    served.serve(site("/small", proxy_body_size="1k"), site(name="b"))
    chunked = {"headers": {"transfer-encoding": "chunked"}, "body": b"401\r\n" + b"x" * 1025 + b"\r\n0\r\n\r\n"}
    statuses = [served.ask(path, method="POST", **chunked).status for path in ("/small", "//small?%20", "//large")]
    assert statuses == [413, 413, 200]


def test_a_canary_header_may_have_an_underscore(served: Served) -> None:
    served.serve(site("/"), site("/", name="b", service="other", canary="true", canary_by_header="x_canary"))
    seen = [served.ask(headers={"x_canary": value}).seen for value in ("always", "never")]
    assert [[each["port"]] for each in seen] == [served.ports["other"], served.ports["web"]]
    assert "x_canary" not in seen[0]["headers"]
