"""Every annotation is implemented, ignored with an event, or closes the Ingress with an event."""

from pathlib import Path

import pytest

from kajitori.api.meta import key_of
from kajitori.api.objects.ingresses import named_by
from kajitori.network.envoy.resources.listeners import ListenConfig
from kajitori.network.envoy.resources.model import Lookup
from kajitori.network.envoy.resources.settings import Settings
from kajitori.network.ingress.annotations import table as table
from kajitori.network.ingress.annotations.parser import PREFIX, read_settings
from kajitori.network.ingress.annotations.reader import Reader
from kajitori.network.ingress.annotations.table import BY_NAME, ENTRIES, Treatment
from kajitori.network.ingress.compiler import Compiler
from tests.support.network.ingresses import WEB, WEB_SLICE, compiled, ingress, routes_of

DOCUMENTED = """
affinity affinity-canary-behavior affinity-mode allowlist-source-range app-root auth-always-set-cookie
auth-cache-duration auth-cache-key auth-keepalive auth-keepalive-requests auth-keepalive-share-vars
auth-keepalive-timeout auth-method auth-proxy-set-headers auth-realm auth-request-redirect auth-response-headers
auth-secret auth-secret-type auth-signin auth-signin-redirect-param auth-snippet auth-tls-error-page
auth-tls-match-cn auth-tls-pass-certificate-to-upstream auth-tls-secret auth-tls-verify-client
auth-tls-verify-depth auth-type auth-url backend-protocol canary canary-by-cookie canary-by-header
canary-by-header-pattern canary-by-header-value canary-weight canary-weight-total client-body-buffer-size
configuration-snippet connection-proxy-header cors-allow-credentials cors-allow-headers cors-allow-methods
cors-allow-origin cors-expose-headers cors-max-age custom-headers custom-http-errors default-backend
denylist-source-range disable-proxy-intercept-errors enable-access-log enable-cors enable-global-auth
enable-modsecurity enable-opentelemetry enable-opentracing enable-owasp-core-rules enable-rewrite-log
fastcgi-index fastcgi-params-configmap force-ssl-redirect from-to-www-redirect http2-push-preload limit-allowlist
limit-burst-multiplier limit-connections limit-rate limit-rate-after limit-rpm limit-rps limit-whitelist
load-balance mirror-host mirror-request-body mirror-target modsecurity-snippet modsecurity-transaction-id
opentelemetry-operation-name opentelemetry-trust-incoming-span opentracing-trust-incoming-span permanent-redirect
permanent-redirect-code preserve-trailing-slash proxy-body-size proxy-buffer-size proxy-buffering
proxy-buffers-number proxy-busy-buffers-size proxy-connect-timeout proxy-cookie-domain proxy-cookie-path
proxy-http-version proxy-max-temp-file-size proxy-next-upstream proxy-next-upstream-timeout
proxy-next-upstream-tries proxy-read-timeout proxy-redirect-from proxy-redirect-to proxy-request-buffering
proxy-send-timeout proxy-ssl-ciphers proxy-ssl-name proxy-ssl-protocols proxy-ssl-secret proxy-ssl-server-name
proxy-ssl-verify proxy-ssl-verify-depth relative-redirects rewrite-target satisfy server-alias server-snippet
service-upstream session-cookie-change-on-failure session-cookie-conditional-samesite-none session-cookie-domain
session-cookie-expires session-cookie-max-age session-cookie-name session-cookie-path session-cookie-samesite
session-cookie-secure ssl-ciphers ssl-passthrough ssl-prefer-server-ciphers ssl-redirect stream-snippet
temporal-redirect temporal-redirect-code upstream-hash-by upstream-hash-by-subset upstream-hash-by-subset-size
upstream-vhost use-port-in-redirects use-regex whitelist-source-range x-forwarded-prefix
"""
"""The annotations in the documentation of ingress-nginx 1.15."""
TRAEFIK = "traefik.ingress.kubernetes.io/"


def of(treatment: Treatment) -> list[str]:
    return [name for name, entry in BY_NAME.items() if entry.treatment is treatment]


def outcome(annotations: dict[str, str], **more: object) -> tuple[int, set[str]]:
    """The status for a request, and the reasons of the events."""
    resources = compiled(ingress("a", "/", metadata={"annotations": annotations}), **more)
    status = routes_of(resources)[0].get("direct_response", {}).get("status", 200)
    return status, {notice.reason for notice in resources.notices}


def test_each_documented_annotation_is_in_exactly_one_class() -> None:
    assert sorted(name for entry in ENTRIES for name in entry.names) == sorted(DOCUMENTED.split())


def test_exactly_the_implemented_ones_are_read(monkeypatch: pytest.MonkeyPatch) -> None:
    taken, take = [], Reader.take
    monkeypatch.setattr(Reader, "take", lambda self, name, *more: taken.append(name) or take(self, name, *more))
    read_settings({f"{PREFIX}use-regex": "true"}, "shop")
    assert sorted(taken) == sorted(of(Treatment.IMPLEMENTED))


def test_unimplemented_annotations_are_named_in_an_event() -> None:
    for name in of(Treatment.IGNORED):
        said = f"annotation {PREFIX}{name} is ignored: {BY_NAME[name].text}"
        assert read_settings({PREFIX + name: "true"}, "shop") == (Settings(https_redirect=True), [said])
    for name in of(Treatment.CLOSES):
        assert outcome({PREFIX + name: "true"}) == (503, {"IngressClosed"})
        assert outcome({PREFIX + name: "false"}) == (200, set())


def test_an_invalid_value_closes_the_ingress_or_is_reported() -> None:
    for name in of(Treatment.IMPLEMENTED):
        settings, problems = read_settings({PREFIX + name: "(\x01"}, "shop")
        reported = [settings.closed] if BY_NAME[name].is_access_control else problems
        assert PREFIX + name in "".join(reported)


def test_the_manual_prints_the_table() -> None:
    page = (Path(__file__).parents[4] / "docs/reference/ingress-annotations.md").read_text()
    assert table.markdown() in page, "run ./run reference"


def test_the_authorizer_knows_every_object_that_is_read() -> None:
    names = ("auth-secret", "auth-tls-secret", "proxy-ssl-secret", "auth-proxy-set-headers", "custom-headers")
    notes = {name: f"shop/{name}" for name in names} | {"auth-type": "basic", "auth-url": "http://web.shop.svc/"}
    found = ingress("a", "/", annotations=notes, tls=[{"secretName": "t"}])
    resources = compiled(found)
    read = {("Secret", key) for key in resources.secrets} | {("ConfigMap", key) for key in resources.config_maps}
    assert read == set(named_by(found))
    assert len(read) == 6


@pytest.mark.parametrize(
    "annotations",
    [
        {f"{TRAEFIK}router.middlewares": "tools-login@kubernetescrd"},
        {f"{TRAEFIK}router.entrypoints": "lan-only"},
        {f"{TRAEFIK}router.tls.options": "mtls@file"},
        {"nginx.org/basic-auth-secret": "users"},
        {"nginx.org/location-snippets": "deny all;"},
        {"nginx.org/listen-ports": "8081"},
        {"nginx.ingress.k8s.io/auth-url": "http://login.test"},
        {"nginx.com/jwt-key": "key"},
        {"haproxy.org/allow-list": "10.0.0.0/8"},
        {"haproxy.org/client-ca": "ca"},
        {"haproxy-ingress.github.io/oauth": "oauth2_proxy"},
        {"haproxy-ingress.github.io/config-backend": "http-request deny"},
        {"ingress.kubernetes.io/whitelist-source-range": "10.0.0.0/8"},
        {"konghq.com/plugins": "key-auth"},
        {"alb.ingress.kubernetes.io/inbound-cidrs": "10.0.0.0/8"},
        {f"{PREFIX}whitelist-source-ranges": "10.0.0.0/8"},
        {f"{PREFIX}atuh-url": "http://login.test"},
        {f"{PREFIX}whitelist-source-range": "10.0.0.0/8, office"},
        {f"{PREFIX}whitelist-source-range": ","},
        {f"{PREFIX}configuration-snippet": "more_set_headers 'A: b'; deny all;"},
        {f"{PREFIX}configuration-snippet": "if ($arg_a) { return 403; }"},
        {f"{PREFIX}auth-type": "digest", f"{PREFIX}auth-secret": "users"},
        {f"{PREFIX}auth-type": "basic", f"{PREFIX}auth-secret": "other/users"},
        {f"{PREFIX}auth-type": "basic"},
        {f"{PREFIX}auth-secret": "users"},
        {f"{PREFIX}auth-signin": "https://login.test"},
        {f"{PREFIX}auth-url": "http://$http_x_login/"},
        {f"{PREFIX}auth-url": "http://missing.shop.svc.cluster.local/"},
        {f"{PREFIX}auth-url": "http://web.shop.svc/", f"{PREFIX}ssl-passthrough": "true"},
        {f"{PREFIX}auth-tls-secret": "shop/missing"},
        {f"{PREFIX}auth-tls-verify-client": "on"},
        {f"{PREFIX}proxy-ssl-verify": "on"},
        {"kajitori.io/internal": "true"},
        {"kajitori.io/internal": "ture"},
        {"alb.ingress.kubernetes.io/scheme": "internal"},
    ],
)
def test_an_access_control_that_cannot_be_enforced_closes_the_ingress(annotations: dict[str, str]) -> None:
    assert outcome(annotations) == (503, {"IngressClosed"})


@pytest.mark.parametrize(
    "annotations",
    [
        {f"{TRAEFIK}router.priority": "5"},
        {f"{TRAEFIK}router.entrypoints": "web,websecure,lan"},
        {"nginx.org/client-max-body-size": "1m"},
        {"haproxy.org/cors-allow-origin": "*"},
        {"alb.ingress.kubernetes.io/auth-type": "none"},
        {"ingress.kubernetes.io/ssl-redirect": "false"},
        {f"{PREFIX}proxy-ssl-verify": "false", f"{PREFIX}proxy-ssl-name": "$host"},
        {f"{PREFIX}auth-tls-verify-client": "false", f"{PREFIX}proxy-ssl-server-name": "true"},
        {f"{PREFIX}rewrite-traget": "/"},
        {f"{PREFIX}proxy-body-size": "much"},
    ],
)
def test_other_annotations_without_effect_leave_it_open(annotations: dict[str, str]) -> None:
    assert outcome(annotations) == (200, {"AnnotationIgnored"})


def test_an_ingress_that_is_marked_as_not_internal_stays_open() -> None:
    assert outcome({"kajitori.io/internal": "false"}) == (200, set())


def test_an_access_control_on_the_service_closes_its_paths() -> None:
    guarded = {**WEB, "metadata": {**WEB["metadata"], "annotations": {"haproxy.org/deny-list": "10.0.0.0/8"}}}
    assert outcome({}, services=(guarded,)) == (503, {"IngressClosed"})


def test_the_paths_of_a_guarded_ingress_that_envoy_rejects_stay_closed() -> None:
    lookup = Lookup(lambda _: WEB, lambda _: [WEB_SLICE], lambda _: None)
    rejected = [ingress("b", "/admin", annotations={"auth-url": "http://login.test"}), ingress("c", "/other")]
    every = {key_of(found): found for found in (ingress("a", "/"), *rejected)}
    (_, closed, *rest) = routes_of(Compiler(ListenConfig()).compile(every, lookup, map(key_of, rejected)))
    assert (closed["match"], closed["direct_response"]["status"]) == ({"safe_regex": {"regex": "(?i:/admin).*"}}, 503)
    assert rest == routes_of(compiled(ingress("a", "/")))


def test_a_hidden_path_and_a_canary_with_other_guards_are_reported() -> None:
    guard = {"allowlist-source-range": "10.0.0.0/8"}
    for notes, said in ((guard, "takes precedence"), (guard | {"canary": "true", "canary-weight": "50"}, "differ")):
        resources = compiled(ingress("a", "/"), ingress("b", "/", annotations=notes))
        assert routes_of(resources) == routes_of(compiled(ingress("a", "/")))
        assert [(notice.owner.name, said in notice.message) for notice in resources.notices] == [("b", True)]


def test_an_ingress_learns_that_its_host_is_passed_through() -> None:
    resources = compiled(ingress("a", "/", annotations={"ssl-passthrough": "true"}), ingress("b", "/b"))
    assert [(notice.owner.name, "apply to HTTP only" in notice.message) for notice in resources.notices] == [
        ("b", True)
    ]


def test_an_ingress_for_traefik_speaks_https_to_an_https_port() -> None:
    secure = {**WEB, "spec": {"ports": [{"name": "https", "port": 80}]}}
    found = [compiled(ingress("a", "/", ingressClassName=name), services=(secure,)) for name in ("traefik", "nginx")]
    assert [list(one.clusters) for one in found] == [["shop/web/80/HTTPS"], ["shop/web/80"]]
