"""The rules that Ingresses and HTTPRoutes share, each tested for both on a real Envoy."""

import json
import socket
import ssl
from dataclasses import dataclass, replace

import pytest

from kajitori.network.envoy.process.request_series import route_names, with_request_series
from kajitori.network.envoy.resources.proxies import TrustedProxies
from tests.support.network.both_apis import broken_server, serve_both, shop_route, to
from tests.support.network.served import Served, any_server, site
from tools.harness.echo import LOOPBACK

PROXY, STRANGER, CLIENT = "127.0.0.2", "127.0.0.3", "203.0.113.7"
FORWARDED = {
    "x-forwarded-for": f"6.6.6.6, {CLIENT}, {PROXY}",
    "x-forwarded-proto": "https",
    "x-forwarded-host": "public.test",
    "x-kajitori-forwarded-port": "666",
    "x-real-ip": "6.6.6.6",
}


@dataclass
class Shop:
    """The host shop.test, written for one of the two APIs."""

    served: Served
    is_ingress: bool

    def serve(self, service="web", *, canary="", weight=50, sessions=False, auth="", copied="X-User", **more):
        if self.is_ingress:
            notes = {"affinity": "cookie"} if sessions else {}
            if auth:
                notes |= {"auth_url": f"http://{auth}.shop.svc/check", "auth_response_headers": copied}
                notes |= {"proxy_read_timeout": "2"}
            others = [site(name="b", service=canary, canary="true", canary_weight=str(weight))] if canary else []
            return serve_both(self.served, site(service=service, **notes), *others, **more)
        rule = {"backendRefs": [to(service, 100 - weight), to(canary, weight)] if canary else [to(service)]}
        if sessions:
            rule["sessionPersistence"] = {"type": "Cookie"}
        if auth:
            http = {"path": "/check", "allowedHeaders": ["Cookie"], "allowedResponseHeaders": [copied]}
            wanted = {"protocol": "HTTP", "backendRef": to(auth), "http": http}
            rule |= {"filters": [{"type": "ExternalAuth", "externalAuth": wanted}], "timeouts": {"request": "2s"}}
        return serve_both(self.served, routes=[shop_route(rule)], **more)

    def ports(self, count=20, **headers):
        return {self.served.ask(headers=headers).seen.get("port") for _ in range(count)}

    def client_seen(self, **more):
        seen = self.served.ask(headers=FORWARDED, **more).seen["headers"]
        return [seen["x-real-ip"], *(seen[f"x-forwarded-{name}"] for name in ("for", "proto", "host", "port"))]


@pytest.fixture(params=["Ingress", "HTTPRoute"])
def shop(request, served):
    return Shop(served, request.param == "Ingress")


READY, STARTING = {"ready": True}, {"ready": False, "serving": False}
LEAVING = {"ready": False, "serving": True, "terminating": True}


@pytest.mark.parametrize(
    ("conditions", "used"), [((READY, LEAVING), 0), ((STARTING, LEAVING), 1), ((STARTING, LEAVING | STARTING), None)]
)
def test_terminating_pods_that_still_serve_are_the_last_resort(shop, conditions, used):
    ports = shop.served.ports["both"]
    slices = [
        {"ports": [{"port": port}], "endpoints": [{"addresses": [LOOPBACK], "conditions": each}]}
        for port, each in zip(ports, conditions, strict=True)
    ]
    shop.serve(lookup=replace(shop.served.lookup(), slices=lambda _: slices))
    assert shop.ports(4) == {None if used is None else ports[used]}


def test_only_an_idempotent_request_is_repeated_when_a_pod_closes_its_connection(shop, monkeypatch):
    with broken_server() as (port, requests):
        monkeypatch.setitem(shop.served.ports, "stopping", [port, *shop.served.ports["web"]])
        shop.serve("stopping")
        assert shop.ports(6) == set(shop.served.ports["web"]) and requests
        requests.clear()
        responses = [shop.served.ask(headers={"x-envoy-retry-on": "reset"}, method="POST") for _ in range(6)]
        assert [each.status for each in responses].count(503) == len(requests) > 0


@pytest.mark.parametrize(("first", "then"), [(0, 50), (0, 100), (100, 50), (100, 0)])
def test_a_session_decides_before_the_weight(shop, first, then):
    shop.serve(canary="other" if first else "", weight=first, sessions=True)
    response = shop.served.ask()
    assert [response.seen["port"]] == shop.served.ports["other" if first else "web"]
    shop.serve(canary="other", weight=then, sessions=True)
    assert shop.ports(cookie=response.headers["set-cookie"].partition(";")[0]) == {response.seen["port"]}
    assert shop.ports(40) == set(shop.served.ports[{0: "web", 50: "both", 100: "other"}[then]])


def test_the_session_of_a_removed_pod_follows_the_weight(shop, monkeypatch):
    shop.serve(canary="other", weight=100, sessions=True)
    cookie = shop.served.ask().headers["set-cookie"].partition(";")[0]
    monkeypatch.setitem(shop.served.ports, "other", [])
    shop.serve(canary="other", weight=0, sessions=True)
    assert shop.ports(4, cookie=cookie) == set(shop.served.ports["web"])


def test_the_authentication_service_decides_and_its_headers_cannot_be_forged(shop):
    shop.serve(auth="other")
    seen = shop.served.ask(headers={"cookie": "user=anna", "x-user": "root", "x_user": "root"}).seen["headers"]
    assert (seen["x-user"], seen.get("x_user")) == ("anna", None)
    for path in ("/", "//a", "/%61"):
        responses = [shop.served.ask(path, {"cookie": f"user={status}"}) for status in (401, 403, 503)]
        assert [each.status for each in responses] == [401, 403, 500]
        assert not any(each.seen.get("port") in shop.served.ports["web"] for each in responses)


@pytest.mark.parametrize("listed", ["X-Role", "X_Role"])
def test_a_listed_header_that_the_service_does_not_send_is_removed_in_every_spelling(shop, listed):
    shop.serve(auth="other", copied=listed)
    forged = dict.fromkeys(("X-Role", "x-role", "x_role", "x.role"), "root")
    seen = shop.served.ask(headers={"cookie": "user=anna", "x-roles": "kept", **forged}).seen["headers"]
    assert {name: value for name, value in seen.items() if "role" in name} == {"x-roles": "kept"}


@pytest.mark.parametrize("service", ["missing", "empty", "broken", pytest.param("slow", marks=pytest.mark.slow)])
def test_authentication_fails_closed(shop, monkeypatch, service):
    with broken_server(hangs=service == "slow") as (port, _):
        for name, ports in {"empty": [], "broken": [port], "slow": [port]}.items():
            monkeypatch.setitem(shop.served.ports, name, ports)
        shop.serve(auth=service)
        response = shop.served.ask(headers={"cookie": "user=anna"})
    assert response.status >= 408 and not response.seen


def test_forwarded_headers_count_only_from_a_trusted_proxy(shop):
    port = str(shop.served.envoy.listen.http_port)
    shop.serve()
    assert shop.client_seen(source=PROXY) == [PROXY, PROXY, "http", "shop.test", port]
    shop.serve(proxies=TrustedProxies(forwarded_headers=(f"{PROXY}/32",)))
    assert shop.client_seen(source=PROXY) == [CLIENT, CLIENT, "https", "public.test", "443"]
    assert shop.client_seen(source=STRANGER) == [STRANGER, STRANGER, "http", "shop.test", port]
    bare = shop.served.ask(source=PROXY).seen["headers"]
    assert [bare[f"x-forwarded-{name}"] for name in ("for", "proto", "port")] == [PROXY, "http", port]


@pytest.mark.parametrize(
    ("reported", "status"),
    [
        (CLIENT, 403),
        (f"::ffff:{CLIENT}", 403),
        (f"{CLIENT}:80", 403),
        ("[fd00::1]:80", 403),
        ("unknown", 403),
        ("junk, fd00::1", 200),
        (PROXY, 200),
    ],
)
def test_no_form_of_a_clients_address_passes_a_denylist(served, reported, status):
    serve_both(served, site(denylist_source_range=f"{CLIENT}/32"), proxies=TrustedProxies((f"{PROXY}/32",)))
    assert served.ask(headers={"x-forwarded-for": reported}, source=PROXY).status == status


def test_a_routes_redirect_leads_to_the_port_of_a_trusted_proxy(served):
    redirect = {"type": "RequestRedirect", "requestRedirect": {"hostname": "new.test"}}
    serve_both(served, routes=[shop_route({"filters": [redirect]})], proxies=TrustedProxies(*[(f"{PROXY}/32",)] * 2))
    assert served.moved("/a", headers=FORWARDED, source=PROXY)[1] == "https://new.test/a"
    assert (
        served.moved("/a", headers=FORWARDED | {"x-forwarded-port": "8443"}, source=PROXY)[1]
        == "https://new.test:8443/a"
    )
    assert "location: https://new.test/\r\n" in after_proxy_header(served, PROXY, 443)
    assert (
        served.moved("/a", headers=FORWARDED, source=STRANGER)[1]
        == f"http://new.test:{served.envoy.listen.http_port}/a"
    )


def after_proxy_header(served, source, port=80, *, tls=False, client=CLIENT):
    """The response to a request behind a PROXY header, which reports this client and port."""
    listen = served.envoy.listen
    link = socket.create_connection((LOOPBACK, listen.https_port if tls else listen.http_port), 60, (source, 0))
    link.sendall(f"PROXY TCP4 {client} 192.0.2.1 4711 {port}\r\n".encode())
    try:
        link = any_server().wrap_socket(link, server_hostname="shop.test") if tls else link
        forged = "x-forwarded-for: 6.6.6.6\r\nx-forwarded-proto: http"
        link.sendall(f"GET / HTTP/1.1\r\nhost: shop.test\r\n{forged}\r\nconnection: close\r\n\r\n".encode())
        with link.makefile("rb") as response:
            return response.read().decode()
    except ConnectionError, ssl.SSLError:
        return ""
    finally:
        link.close()


def client_in(response):
    seen = json.loads(response.partition("\r\n\r\n")[2])["headers"]
    return [seen[f"x-forwarded-{name}"] for name in ("for", "proto", "port")]


def test_the_proxy_protocol_counts_only_from_a_trusted_proxy(shop):
    served = shop.served
    shop.serve(proxies=TrustedProxies(("198.51.100.0/24",), proxy_protocol=(f"{PROXY}/32",)))
    assert client_in(after_proxy_header(served, PROXY)) == [CLIENT, "http", "80"]
    assert client_in(after_proxy_header(served, PROXY, 443)) == [CLIENT, "https", "443"]
    assert client_in(after_proxy_header(served, PROXY, client="198.51.100.1")) == ["6.6.6.6", "http", "80"]
    assert after_proxy_header(served, STRANGER) == after_proxy_header(served, STRANGER, client=STRANGER) == ""
    assert after_proxy_header(served, STRANGER, 443, tls=True) == ""
    assert [shop.client_seen(source=source)[0] for source in (STRANGER, PROXY)] == [STRANGER, PROXY]
    if shop.is_ingress:
        assert client_in(after_proxy_header(served, PROXY, 443, tls=True)) == [CLIENT, "https", "443"]


def test_redirects_allowlists_and_limits_see_the_client_behind_a_trusted_proxy(served):
    proxies = TrustedProxies((f"{PROXY}/32",), (f"{PROXY}/32",))
    notes = {"force_ssl_redirect": "true", "allowlist_source_range": "203.0.113.0/24", "limit_rpm": "1"}
    serve_both(served, site(limit_burst_multiplier="1", **notes), proxies=proxies)

    def status(client):
        return served.ask(headers=FORWARDED | {"x-forwarded-for": client}, source=PROXY).status

    assert [status(CLIENT) for _ in range(3)] == [200, 200, 503]
    assert [status("203.0.113.8"), status(f"{CLIENT}, 6.6.6.6")] == [200, 403]
    plain = FORWARDED | {"x-forwarded-proto": "http", "x-forwarded-for": "203.0.113.9"}
    assert served.moved("/a", headers=plain, source=PROXY) == (308, "https://public.test/a")
    assert "location: https://shop.test" in (response := after_proxy_header(served, PROXY))
    assert "shop.test:" not in response
    own = f"https://shop.test:{served.envoy.listen.https_port}/a"
    assert served.moved("/a", headers=FORWARDED, source=STRANGER) == (308, own)


def test_requests_are_counted_for_the_backend_that_served_them(shop):
    def counts():
        lines = with_request_series(shop.served.envoy.metrics(), route_names(resources), "n").splitlines()
        samples = (line.rsplit(" ", 1) for line in lines if line.startswith(family + "{"))
        return {name: int(value) for name, value in samples}

    family = "nginx_ingress_controller_requests" if shop.is_ingress else "kajitori_gateway_requests_total"
    shop.serve(canary="other", weight=100, sessions=True)
    cookie = shop.served.ask().headers["set-cookie"].partition(";")[0]
    resources = shop.serve(canary="other", weight=0, sessions=True)
    before = counts()
    for _ in range(3):
        shop.served.ask(headers={"cookie": cookie}, method="POST")
    shop.served.ask(method="PROPFIND")
    shop.served.ask(method="M-SEARCH")
    shop.served.ask(host="other.test")  # The one worker has counted the others when it responds to this.
    added = {name: count - before.get(name, 0) for name, count in counts().items() if count != before.get(name)}
    if shop.is_ingress:
        labels = (
            'canary="{}",controller_class="kajitori.io/ingress",controller_namespace="kube-system",'
            'controller_pod="kajitori-ingress-n",host="shop.test",ingress="a",method="{}",namespace="shop",path="/",'
            'service="web",status="{}"'
        )
        expected = {labels.format("shop-other-80", "POST", 200): 3, labels.format("", "PROPFIND", 501): 1}
    else:
        labels = 'kind="HTTPRoute",method="{}",namespace="shop",route="a",service="{}",status="{}"'
        expected = {labels.format("POST", "other", 200): 3, labels.format("PROPFIND", "web", 501): 1}
    assert added == {f"{family}{{{labels}}}": count for labels, count in expected.items()}
    resources = serve_both(shop.served)
    assert counts() == {}
