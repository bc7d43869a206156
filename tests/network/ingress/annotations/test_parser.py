"""Each annotation has the meaning and the default of ingress-nginx's "Annotations" page."""

import re

import pytest

from kajitori.network.envoy.resources.settings import (
    BackendTls,
    BasicAuth,
    Canary,
    ClientAuth,
    Cors,
    ExternalAuth,
    RateLimit,
    SessionAffinity,
    Settings,
)
from kajitori.network.ingress.annotations.foreign import TRAEFIK
from kajitori.network.ingress.annotations.parser import PREFIX, read_settings
from kajitori.network.ingress.annotations.traefik import implied_protocol, with_service


def read(given):
    """Takes a dictionary, or `NAME=VALUE` pairs without spaces."""
    pairs = given.items() if isinstance(given, dict) else (each.split("=", 1) for each in given.split())
    return read_settings({name if "/" in name else PREFIX + name: value for name, value in pairs}, "shop")


def prefixed(prefix, pairs):
    return "".join(f" {prefix}-{each}" for each in pairs.split())


BACK = "=${scheme}://${http_host}${escaped_request_uri}"
MEANINGS = [
    ("ssl-redirect=0 preserve-trailing-slash=f", {"https_redirect": False, "strips_trailing_slash": True}),
    ("kubernetes.io/ingress.allow-http=False", {"force_https_redirect": True}),
    (f"{TRAEFIK}router.tls=True", {"scheme": "https"}),
    (f"{TRAEFIK}router.entrypoints=web,websecure", {}),
    ("permanent-redirect=/a permanent-redirect-code=308", {"redirect_to": "/a", "redirect_code": 308}),
    ("permanent-redirect=/a temporal-redirect=$scheme://b", {"redirect_to": "${scheme}://b", "redirect_code": 302}),
    ("relative-redirects=T from-to-www-redirect=t", {"redirects_are_relative": True, "www_redirect": True}),
    *((f"rewrite-target={each}", {"rewrite_target": each}) for each in ("http://a", "https://a", "${uri}")),
    *(
        (f"proxy-body-size={text}", {"body_bytes_max": size})
        for text, size in {"12": 12, "12K": 12288, "999999999999g": 2**62}.items()
    ),
    (
        prefixed("proxy", "read-timeout=1 send-timeout=999999999 connect-timeout=3"),
        {"silence_s": 999999999, "connect_timeout_s": 3},
    ),
    ("server-alias=A.test,,*.b.test backend-protocol=grpc", {"aliases": ("a.test", "*.b.test"), "protocol": "GRPC"}),
    (
        "custom-headers=shop/h x-forwarded-prefix=/p",
        {"response_headers_from": "h", "request_headers": (("x-forwarded-prefix", "/p"),)},
    ),
    *((f"proxy-cookie-path=off proxy-redirect-from={each} proxy-redirect-to=/a", {}) for each in ("off", "default")),
    ("enable-cors=true", {"cors": Cors()}),
    (
        "enable-cors=true cors-expose-headers=E cors-max-age=5"
        + prefixed("cors-allow", "origin=null methods=M headers=H credentials=0"),
        {"cors": Cors(("null",), "M", "H", "E", False, 5)},
    ),
    ("affinity=cookie session-cookie-expires=9", {"stickiness": SessionAffinity("INGRESSCOOKIE", "", 9)}),
    (
        "affinity=cookie"
        + prefixed("session-cookie", "name=a_b path=/p max-age=5 expires=9 samesite=Lax domain=d secure=1"),
        {"stickiness": SessionAffinity("a_b", "/p", 5, (("SameSite", "Lax"), ("Domain", "d"), ("Secure", "")))},
    ),
    ("canary=true", {"canary": Canary(0, 100)}),
    (
        "canary=true canary-weight=1 canary-weight-total=9"
        + prefixed("canary-by", "header=h header-value=v header-pattern=p cookie=c"),
        {"canary": Canary(1, 9, "h", "v", "p", "c")},
    ),
    ("allowlist-source-range=0.0.0.0/0,::/0 denylist-source-range=10.0.0.1/8", {"denied": ("10.0.0.0/8",)}),
    ("auth-type=basic auth-secret=s", {"auth": BasicAuth("s")}),
    (prefixed("auth", 'type=basic secret=s secret-type=auth-map realm="r"'), {"auth": BasicAuth("s", "'r'", True)}),
    (
        "auth-url=https://a.$namespace?q auth-signin=/in?",
        {"external_auth": ExternalAuth("https", "a.shop", 443, "/?q", signin=f"/in?rd{BACK}")},
    ),
    (
        "auth-url=$scheme://$host$uri auth-signin=/in?rd=a",
        {"external_auth": ExternalAuth("https", "", 0, "${uri}", signin="/in?rd=a")},
    ),
    (
        prefixed("auth", "url=http://a method=PUT signin=/in?a signin-redirect-param=to request-redirect=/r")
        + prefixed("auth", "response-headers=A,B proxy-set-headers=h always-set-cookie=1"),
        {
            "external_auth": ExternalAuth(
                "http", "a", 80, "/", "PUT", f"/in?a&to{BACK}", "/r", ("a", "b"), (), "h", True
            )
        },
    ),
    ("auth-tls-secret=s", {"client_auth": ClientAuth("s", "on", 1)}),
    ("auth-tls-secret=s auth-tls-verify-client=None", {}),
    ("proxy-ssl-secret=s", {"backend_tls": BackendTls("s")}),
    (
        prefixed("proxy-ssl", "secret=s verify=on verify-depth=100 name=N server-name=on"),
        {"backend_tls": BackendTls("s", True, 99, "n", True)},
    ),
    ("limit-rpm=2", {"rate_limit": RateLimit(0, 2, 5)}),
    ("limit-rps=1 limit-burst-multiplier=3 limit-whitelist=::1", {"rate_limit": RateLimit(1, 0, 3, ("::1/128",))}),
    (
        {"configuration-snippet": "proxy_http_version 1.1; proxy_set_header Upgrade a; proxy_set_header HOST h;"},
        {"upstream_host": "h"},
    ),
    (
        {"configuration-snippet": r'proxy_set_header A "\"";; more_set_input_headers "B: c:d"; # e'},
        {"request_headers": (("a", '"'), ("b", "c:d"))},
    ),
    (
        {
            "configuration-snippet": "add_header A 1; add_header B 2 always; "
            "more_set_headers C:3; more_clear_headers D:;"
        },
        {"response_headers": (("add_on_success", "a", "1"), ("add", "b", "2"), ("set", "c", "3"), ("set", "d", ""))},
    ),
]


@pytest.mark.parametrize(("given", "fields"), MEANINGS)
def test_an_annotation_changes_only_its_own_settings(given, fields):
    is_for_nginx = bool(given) and "kubernetes.io/" not in given
    assert read(given) == (Settings(**{"https_redirect": is_for_nginx} | fields), [])


def test_booleans_are_those_of_gos_parse_bool():
    for word, digit in (("true", "1"), ("false", "0")):
        for text in (digit, word, word[0], word[0].upper(), word.upper(), word.title()):
            assert read(f"use-regex={text}") == (Settings(https_redirect=True, use_regex=word == "true"), [])


@pytest.mark.parametrize(
    ("name", "value", "reason"),
    [
        ("use-regex", "yes", "is neither true"),
        ("affinity", "ip", "is not cookie"),
        ("session-cookie-samesite", "a", "is not one of Strict, Lax or None"),
        ("session-cookie-name", "a;", "is not a valid cookie"),
        ("proxy-read-timeout", "1" * 10, "is not a number"),
        ("canary-weight", "1" * 10, "is not an integer"),
        ("canary-by-header-pattern", "(", "cannot be used"),
        ("proxy-body-size", "1" * 13, "is not a size"),
        ("cors-allow-methods", "a\nb", "is not a valid header"),
        ("cors-allow-origin", "a", "is not an origin"),
        ("upstream-vhost", "a b", "contains a space"),
        ("proxy-redirect-from", "~a", "is a regular"),
        ("proxy-cookie-path", "a", "is not an old"),
        ("app-root", "a", "does not begin"),
        ("permanent-redirect", "ftp://a", "is not a URL"),
        ("rewrite-target", "a", "is not a URL"),
        ("server-alias", "a_b", "is not a list"),
    ],
)
def test_an_invalid_value_is_ignored_with_its_reason(name, value, reason):
    settings, (problem,) = read({name: value})
    assert not settings.closed and problem.startswith(f"annotation {PREFIX}{name} is ignored: {value!r} {reason}")


@pytest.mark.parametrize(
    ("given", "reason"),
    [
        ("auth-type=basic", "needs auth-secret"),
        ("auth-secret=s", "needs auth-type"),
        ("auth-signin=/a", "needs auth-url"),
        ("auth-tls-match-cn=a", "needs auth-tls-secret"),
        ("auth-tls-verify-client=on", "needs auth-tls-secret"),
        ("proxy-ssl-verify=on", "needs proxy-ssl-secret; .*proxy-ssl-name"),
        (prefixed("auth-tls", "secret=s match-cn=a verify-client=off"), "needs a certificate"),
        ("auth-tls-secret=other/s", "another namespace"),
        ("auth-tls-secret=*.a", "not the name"),
        ("auth-url=http://u@a", "without a user"),
        ("auth-url=http://a:0", "needs a host"),
        ("auth-url=http://a:b", "invalid host or port"),
        ("auth-url=http://a.$host", "is constant"),
        ("denylist-source-range=,", "not a list"),
        *((f"ssl-passthrough=1 {each}", "cannot be enforced") for each in ("auth-url=http://a", "auth-tls-secret=s")),
        ({"auth-snippet": "add_header A 1;"}, "sets response headers"),
        *(
            ({"configuration-snippet": text}, reason)
            for text, reason in {
                "a '": "unclosed",
                "deny all": "semicolon after 'deny'",
                "add_header TE 1;": "cannot be set",
                "add_header A 1; proxy_set_header A 1;" * 51: "more than 100",
            }.items()
        ),
        *(
            ({"configuration-snippet": f"{each} -s 404 A;"}, f"directive '{each}'")
            for each in ("more_set_headers", "more_clear_headers", "more_set_input_headers")
        ),
    ],
)
def test_an_incomplete_access_control_closes_the_ingress(given, reason):
    assert re.search(reason, read(given)[0].closed)


@pytest.mark.parametrize(
    ("parts", "expected"),
    [
        ({"": "false"}, None),
        ({"": "true", ".name": "a;", ".maxage": "-1"}, SessionAffinity(path="/")),
        (
            {"": "True", ".name": "a", ".maxage": "5", ".samesite": "LAX", ".secure": "True"},
            SessionAffinity("a", "/", 5, (("SameSite", "Lax"), ("Secure", ""))),
        ),
    ],
)
def test_traefiks_sticky_cookie(parts, expected):
    annotations = {f"{TRAEFIK}service.sticky.cookie{name}": value for name, value in parts.items()}
    assert with_service(Settings(), {"metadata": {"annotations": annotations}}) == (Settings(stickiness=expected), [])


def test_traefik_speaks_https_by_a_ports_number_or_name():
    service = {
        "spec": {
            "ports": [
                {"port": 443},
                {"port": 1, "name": "https-a"},
                {"port": 2},
                {"port": 3, "name": "https", "appProtocol": "h2c"},
            ]
        }
    }
    assert [implied_protocol(service, each) for each in ("443", "https-a", "2", "3")] == ["HTTPS", "HTTPS", "", ""]


@pytest.mark.parametrize(("count", "complaints"), [(100, 0), (101, 1)])
def test_a_hundred_cors_origins_are_accepted(count, complaints):
    origins = [f"https://h{number}.test" for number in range(count)]
    given = {"enable-cors": "true", "cors-allow-origin": ",".join(origins)}
    found, said = read_settings({f"nginx.ingress.kubernetes.io/{name}": text for name, text in given.items()}, "shop")
    assert (list(found.cors.origins), len(said)) == (origins[:100], complaints)
