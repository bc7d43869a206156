"""A TLS connection that was made for one host is reused for another, on the port that all owners share."""

import base64
from itertools import product

import pytest

from kajitori.api.meta import ObjectKey
from tests.support.network.both_apis import serve_both, to
from tests.support.network.gateways import gateway, listener, route, world
from tests.support.network.served import any_server, at_host, site


def marked(name, parent, section, *hosts):
    """A route whose requests get a header with its name."""
    change = {"type": "RequestHeaderModifier", "requestHeaderModifier": {"set": [{"name": "x-by", "value": name}]}}
    found = route(name, {"filters": [change], "backendRefs": [to("web")]}, section=section, hostnames=list(hosts))
    found["spec"]["parentRefs"][0]["name"] = parent
    return found


def ingress_for(host, *tls_hosts, **notes):
    spec = {"tls": [{"hosts": list(tls_hosts), "secretName": "t"}]} if tls_hosts else {}
    snippet = f"proxy_set_header X-By {host or 'ingress'};"
    return at_host(host, site(name=f"i{host.lstrip('*')}", spec=spec, configuration_snippet=snippet, **notes))


def certificate():
    return {**world().secret(ObjectKey("shop", "t")), "kind": "Secret"}


def check(served, owners):
    """`owners` has the route that serves each host over TLS, or None."""

    def outcome(server_name, host):
        response = served.ask("//a", host=host, tls=any_server(), server_name=server_name)
        return response.seen["headers"]["x-by"] if response.seen else response.status

    for host, owner in owners.items():
        assert outcome(host, host) in ((owner,) if owner else (404, 421)), host
    for server_name, host in product(filter(owners.get, owners), owners):
        assert outcome(server_name, host) in (owners[host] or 404, 421), (server_name, host)


@pytest.mark.parametrize("catch_all", [False, True])
def test_every_host_gets_its_own_route_or_421(served, catch_all):
    listen = served.envoy.listen
    http = listener("http", "HTTP", listen.http_port)
    gateways = [
        gateway(http, listener("https", "HTTPS", listen.https_port, "new.a.test"), name="one"),
        gateway(listener("https", "HTTPS", listen.https_port, "*.a.test"), name="two"),
        gateway(listener("https", "HTTPS", listen.https_port, "only.test"), name="three"),
    ]
    routes = [
        marked("plain", "one", "http", "new.a.test", "plain.test", "*.a.test"),
        marked("new", "one", "https"),
        marked("wild", "two", "https"),
        marked("only", "three", "https"),
    ]
    ingresses = [ingress_for("old.a.test", "old.a.test"), ingress_for("bare.a.test"), ingress_for("*.in.a.test")]
    serve_both(served, *ingresses, *[ingress_for("")] * catch_all, certificate(), gateways=gateways, routes=routes)
    own = {"old.a.test": "old.a.test", "bare.a.test": "bare.a.test", "x.in.a.test": "*.in.a.test"}
    others = {"new.a.test": "new", "x.a.test": "wild", "only.test": "only", "plain.test": None}
    check(served, own | others | {"unknown.test": "ingress" if catch_all else None})
    assert served.ask(host="new.a.test", headers={"x-kajitori-shared-tls": "1"}).seen["headers"]["x-by"] == "plain"
    assert served.ask(host="only.test").status == (200 if catch_all else 404)


def test_a_route_keeps_its_host_when_an_ingress_has_the_same_wildcard(served):
    gateways = [gateway(listener("https", "HTTPS", served.envoy.listen.https_port, "*.a.test"))]
    routes = [marked("new", "gate", "https", "new.a.test")]
    serve_both(served, ingress_for("old.a.test", "*.a.test"), certificate(), gateways=gateways, routes=routes)
    check(served, {"old.a.test": "old.a.test", "new.a.test": "new", "x.a.test": None})


def test_a_route_takes_no_host_from_a_more_specific_listener_of_its_gateway(served):
    port = served.envoy.listen.https_port
    gateways = [gateway(listener("wide", "HTTPS", port, "*.test"), listener("narrow", "HTTPS", port, "*.a.test"))]
    routes = [marked("wide", "gate", "wide", "x.a.test", "b.test"), marked("narrow", "gate", "narrow")]
    serve_both(served, gateways=gateways, routes=routes)
    check(served, {"x.a.test": "narrow", "b.test": "wide"})


def test_a_listener_without_a_host_name_leaves_other_server_names_to_the_ingresses(served):
    listen = served.envoy.listen
    gateways = [gateway(listener("http", "HTTP", listen.http_port), listener("https", "HTTPS", listen.https_port))]
    routes = [marked("plain", "gate", "http"), marked("secure", "gate", "https")]
    serve_both(served, gateways=gateways, routes=routes)
    check(served, {"a.test": "secure", "any.test": "secure"})
    ingresses = ingress_for("old.a.test", "old.a.test"), ingress_for("bare.a.test")
    serve_both(served, *ingresses, certificate(), gateways=gateways, routes=routes)
    check(served, {"old.a.test": "old.a.test", "bare.a.test": "bare.a.test", "a.test": "secure", "any.test": None})
    for server_name in ("127.0.0.1", "lb.test"):  # Clients send no server name for an address.
        assert served.ask(host="old.a.test", tls=any_server(), server_name=server_name).status == 200


def test_a_reused_connection_bypasses_no_client_certificate(served):
    listen, secret = served.envoy.listen, certificate()
    ca = {"kind": "ConfigMap", "metadata": {"namespace": "shop", "name": "ca"}}
    ca["data"] = {"ca.crt": base64.b64decode(secret["data"]["tls.crt"]).decode()}
    validation = {"caCertificateRefs": [{"group": "", "kind": "ConfigMap", "name": "ca"}]}
    listeners = listener("http", "HTTP", listen.http_port), listener("https", "HTTPS", listen.https_port, "in.a.test")
    gateways = [
        gateway(*listeners, name="one", tls={"frontend": {"default": {"validation": validation}}}),
        gateway(listener("https", "HTTPS", listen.https_port, "*.a.test"), name="two"),
    ]
    routes = [marked("inner", "one", "", "in.a.test"), marked("wild", "two", "https")]
    passed = ingress_for("passed.a.test", ssl_passthrough="true")
    serve_both(served, ingress_for("old.a.test", "old.a.test"), passed, secret, ca, gateways=gateways, routes=routes)
    for server_name, host in product(("old.a.test", "x.a.test", "unknown.test"), ("in.a.test", "passed.a.test")):
        assert served.ask(host=host, tls=any_server(), server_name=server_name).status == 421
