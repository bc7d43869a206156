"""`kajitori why URL` names the rule to which a real Envoy gives the request."""

import random
from collections import Counter
from dataclasses import replace

import pytest
from cryptography.hazmat.primitives.asymmetric import ec

from kajitori.network.gateway.machine import share_ports
from kajitori.network.ingress.compiler import compile_ingress
from kajitori.why import gateway_routes, ingress_routes
from kajitori.why.http_request import HttpRequest
from tests.support.network.gateways import TO_WEB, compiled, gateway, listener, match, route, world
from tests.support.network.ingresses import key_pair
from tests.support.network.served import at_host, secret, site

pytestmark = pytest.mark.sweep

HOSTS = ("", "a.test", "*.test", "x.a.test", "*.a.test")
ASKED_HOSTS = ("a.test", "A.test.", "b.test", "x.a.test", "y.x.a.test", "other")
PATHS = ("/", "/a", "/a/", "/a/b", "/ab", "/A", "/a.b")
PARTS = ("a", "a", "/", "/", "b", "A", "%61", "%2F", "%2f", ".", "..", ";x", "%2e", "%", "%C3%A9", "|")


def requests(rng, port):
    for _ in range(60):
        path = rng.choice(PATHS) + "".join(rng.choices(PARTS, k=rng.choice((0, 0, 1, 2, 4))))
        host, query = rng.choice(ASKED_HOSTS), rng.choice(("", "", "?v=1", "?v=2&v=1"))
        request = HttpRequest.of(f"http://{host}:{port}{path}{query}")
        yield request, host, request.path + query


def test_ingress_rules(served):
    outcomes = Counter()
    for seed in range(6):
        rng, ingresses = random.Random(seed), []
        for number in range(8):
            more = rng.choice([{}] * 8 + [{"use_regex": "true"}, {"server_alias": "b.test"}])
            path = rng.choice((*PATHS, "/a(b|/)") if "use_regex" in more else PATHS)
            kind = rng.choice(("Prefix", "Exact", "ImplementationSpecific"))
            found = site(path, name=f"i{number}", kind=kind, upstream_vhost=f"i{number}", **more)
            if rng.random() < 0.1:
                found["spec"]["defaultBackend"] = {"service": {"name": "web", "port": {"number": 80}}}
            ingresses.append(at_host(rng.choice(HOSTS), found, rng.choice(("shop", "team"))))
        served.serve(*ingresses)
        for request, host, target in requests(rng, 80):
            response, rule = served.ask(target, host=host), ingress_routes.rule_for(request, ingresses)
            outcomes[response.status] += 1
            if response.status == 400:
                assert request.canonical_path is None, (seed, request)
            elif request.canonical_path is not None:
                actual = response.seen["headers"]["host"] if response.status == 200 else None
                assert (rule and rule.owner.name) == actual, (seed, request)
    assert min(outcomes[200], outcomes[404]) > 50


TLS = {"tls": [{"hosts": ["shop.test"], "secretName": "pair"}]}
PASSWORD = {"auth_type": "basic", "auth_secret": "users"}
SECURE_NEIGHBOUR = site("/other", name="b", spec=TLS)


@pytest.mark.parametrize(
    ("ingresses", "status"),
    [
        ([site(spec=TLS)], 200),
        ([site(spec=TLS | {"ingressClassName": "nginx"})], 308),
        ([site(spec={"ingressClassName": "nginx"})], 200),
        ([site(spec=TLS, proxy_body_size="1m")], 308),
        ([site(proxy_body_size="1m"), SECURE_NEIGHBOUR], 308),
        ([site(spec=TLS | {"ingressClassName": "nginx"}, ssl_redirect="false")], 200),
        ([site(**PASSWORD)], 401),
        ([site(spec=TLS, ssl_redirect="false", **PASSWORD)], 308),
        ([site(ssl_redirect="false", **PASSWORD), SECURE_NEIGHBOUR], 308),
        ([site(spec=TLS, ssl_redirect="false", auth_url="http://web.shop.svc.cluster.local/")], 308),
        ([at_host("", site(spec=TLS, **PASSWORD))], 308),
        ([at_host("*.test", site(spec=TLS, **PASSWORD))], 308),
    ],
)
def test_redirects_to_https(served, ingresses, status):
    pair = dict(
        zip(("tls.crt", "tls.key"), key_pair(ec.generate_private_key(ec.SECP256R1()), "shop.test"), strict=True)
    )
    served.serve(*ingresses, secret("pair", pair), secret("users", {"auth": b"ann:{PLAIN}word"}))
    assert served.ask().status == status
    rule = ingress_routes.rule_for(HttpRequest.of("http://shop.test/"), ingresses)
    assert rule.needs_https(has_certificate=False) == (status == 308)


def test_http_routes(served):
    listen, lookup, outcomes = served.envoy.listen, served.lookup(), Counter()

    def rule(rng, name):
        kind = rng.choice(("PathPrefix", "PathPrefix", "Exact", "RegularExpression"))
        conditions = [{"method": "GET"}, {"method": "PUT"}, {"queryParams": [{"name": "v", "value": "1"}]}]
        more = rng.choice([{}] * 6 + [*conditions, {"headers": [{"name": "x", "value": "1"}]}])
        mark = {"type": "RequestHeaderModifier", "requestHeaderModifier": {"set": [{"name": "rule", "value": name}]}}
        path = rng.choice(PATHS) + (".*" if kind == "RegularExpression" else "")
        return {"matches": [match(path, kind, **more)], "filters": [mark], "backendRefs": TO_WEB}

    for seed in range(6):
        rng, routes = random.Random(seed), []
        choices = ({"from": "Same"}, {"from": "All"}, {"from": "Selector", "selector": {"matchLabels": {"team": "b"}}})
        listeners = [
            listener(f"l{n}", "HTTP", listen.http_port, host, allowedRoutes={"namespaces": rng.choice(choices)})
            for n, host in enumerate(rng.sample(HOSTS, 3))
        ]
        for number in range(10):
            rules = [rule(rng, f"r{number}.{index}") for index in range(2)]
            place = {"namespace": rng.choice(("shop", "shop", "b")), "section": rng.choice(("", "", "l0"))}
            routes.append(route(f"r{number}", *rules, hostnames=rng.sample(HOSTS[1:], rng.randint(0, 2)), **place))
        seen = replace(world(gate := gateway(*listeners), http=routes), service=lookup.service, slices=lookup.slices)
        found = compiled(seen)
        shared = share_ports(compile_ingress((), lookup, listen), found, listen).resources
        served.envoy.serve(replace(shared, clusters=found.clusters, endpoints=found.endpoints), lookup)
        for request, host, target in requests(rng, listen.http_port):
            response, at = served.ask(target, host=host), gateway_routes.listener_for(request, gate)
            matched = at and gateway_routes.rule_for(request, at, routes, seen.namespace)
            actual = response.seen["headers"]["rule"] if response.status == 200 else None
            assert (matched and f"{matched[0]['metadata']['name']}.{matched[1]}") == actual, (seed, request)
            outcomes[response.status] += 1
    assert min(outcomes[200], outcomes[404]) > 50
