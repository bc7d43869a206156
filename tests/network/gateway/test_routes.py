"""Which requests of a Gateway go where, and the status of routes."""

from typing import Any

from kajitori.api.meta import Object
from kajitori.network.gateway.model import GatewayObjects
from tests.support.network.gateways import (
    TO_WEB,
    compiled,
    gateway,
    grant,
    listener,
    match,
    of_route,
    reported,
    route,
    world,
)
from tests.support.network.ingresses import of_rules

HTTP = listener("http", "HTTP", 80)


def hosts(seen: GatewayObjects) -> dict[str, list[Object]]:
    """The Envoy routes of the only route configuration by host, without the copies for idempotent requests."""
    (found,) = compiled(seen).route_configurations.values()
    every = {host["name"]: of_rules(host["routes"]) for host in found["virtual_hosts"]}
    return {name: [one for one in routes if "x-envoy-retry-on" not in str(one)] for name, routes in every.items()}


def only(rule: Object, **more: Any) -> Object:
    """The Envoy route of a rule."""
    return hosts(world(gateway(HTTP), http=[route("web", rule)], **more))["*"][0]


def test_most_specific_match_is_tried_first() -> None:
    paths = [
        match("/"),
        match("/a"),
        match("/a", "Exact"),
        match("/a", method="GET"),
        match("/a/.*", "RegularExpression"),
    ]
    rules = [{"matches": [path], "backendRefs": TO_WEB} for path in paths]
    found = [entry["match"] for entry in hosts(world(gateway(HTTP), http=[route("web", *rules)]))["*"]]
    get = [{"name": ":method", "string_match": {"exact": "GET"}}]
    assert found == [
        {"path": "/a"},
        {"safe_regex": {"regex": "/a/.*"}},
        {"path_separated_prefix": "/a", "headers": get},
        {"path_separated_prefix": "/a"},
        {"prefix": "/"},
        {"prefix": "/"},
    ]


def test_host_belongs_to_the_most_specific_listener() -> None:
    gate = gateway(HTTP, listener("wild", "HTTP", 80, "*.a.test"))
    routes = [route("every"), route("one", section="http", hostnames=["x.a.test", "b.test"])]
    found = hosts(world(gate, http=routes))
    assert found.keys() == {"*", "*.a.test", "b.test"}
    assert len(found["*.a.test"]) == 2


def test_routes_need_a_listener_that_admits_them() -> None:
    gate = gateway(listener("http", "HTTP", 80, "a.test"))
    routes = [
        route("good"),
        route("section", section="other"),
        route("host", hostnames=["b.test"]),
        route("stranger", namespace="else"),
    ]
    found = reported(world(gate, http=routes))
    assert {name: of_route(found[name])["Accepted"][1] for name in ("good", "section", "host", "stranger")} == {
        "good": "Accepted",
        "section": "NoMatchingParent",
        "host": "NoMatchingListenerHostname",
        "stranger": "NotAllowedByListeners",
    }
    assert found["gate"]["listeners"][0]["attachedRoutes"] == 1


def test_a_share_without_a_backend_gets_500() -> None:
    missing = {"name": "missing", "port": 80, "weight": 3}
    (web, nowhere) = only({"backendRefs": [*TO_WEB, missing]})["route"]["weighted_clusters"]["clusters"]
    assert (web["weight"], nowhere) == (1, {"name": "nowhere", "weight": 3})
    assert only({"backendRefs": [missing]})["direct_response"]["status"] == 500
    status = reported(world(gateway(HTTP), http=[route("web", {"backendRefs": [missing]})]))["web"]
    assert of_route(status)["ResolvedRefs"] == ("False", "BackendNotFound")


def test_another_namespace_must_grant_its_services() -> None:
    there = {"metadata": {"name": "api", "namespace": "else"}, "spec": {"ports": [{"port": 80}]}}
    rule = {"backendRefs": [{"name": "api", "namespace": "else", "port": 80}]}
    seen = world(gateway(HTTP), others=[there], http=[route("web", rule)])
    assert of_route(reported(seen)["web"])["ResolvedRefs"] == ("False", "RefNotPermitted")
    granted = reported(seen, grants=[grant("HTTPRoute", "Service", "else")])
    assert of_route(granted["web"])["ResolvedRefs"] == ("True", "ResolvedRefs")


def test_external_name_cannot_bypass_a_reference_grant() -> None:
    hidden = {"metadata": {"name": "api", "namespace": "else"}, "spec": {"ports": [{"port": 80}]}}
    for target in ("api.else.svc.cluster.local", "10.96.0.7"):
        spec = {"type": "ExternalName", "externalName": target}
        alias = {"metadata": {"name": "alias", "namespace": "shop"}, "spec": spec}
        rule = {"backendRefs": [{"name": "alias", "port": 80}]}
        seen = world(gateway(HTTP), others=[hidden, alias], http=[route("web", rule)])
        assert of_route(reported(seen)["web"])["ResolvedRefs"] == ("False", "InvalidKind")
        assert not compiled(seen).clusters


def test_redirect_omits_a_default_port() -> None:
    def redirected(**wanted: Any) -> Object:
        rule = {"filters": [{"type": "RequestRedirect", "requestRedirect": wanted}]}
        return only(rule)["redirect"]  # type: ignore[no-any-return]

    assert redirected(scheme="https", statusCode=301) == {
        "scheme_redirect": "https",
        "response_code": "MOVED_PERMANENTLY",
    }
    assert redirected(port=8080)["port_redirect"] == 8080
    assert "port_redirect" not in redirected(scheme="http", port=80)


def test_a_replaced_prefix_leaves_one_slash() -> None:
    def rewritten(prefix: str, new: str) -> Object:
        path = {"type": "ReplacePrefixMatch", "replacePrefixMatch": new}
        rule = {"matches": [match(prefix)], "filters": [{"type": "URLRewrite", "urlRewrite": {"path": path}}]}
        found = only({**rule, "backendRefs": TO_WEB})["route"]
        return {name: value for name, value in found.items() if name.endswith("rewrite")}

    assert rewritten("/a", "/b") == {"prefix_rewrite": "/b"}
    assert rewritten("/a", "/") == {"regex_rewrite": {"pattern": {"regex": "^/a/*"}, "substitution": "/"}}
    assert rewritten("/", "/b/") == {"regex_rewrite": {"pattern": {"regex": "^/*"}, "substitution": "/b/"}}


def test_envoy_rejection_is_reported_only_on_its_route() -> None:
    seen = world(gateway(HTTP), http=[route("bad", hostnames=["a.test"]), route("good", hostnames=["b.test"])])
    rejected = {("HTTPRoute", ("shop", "bad")): "it is too long"}
    found = reported(seen, rejected=rejected)
    assert of_route(found["bad"])["Accepted"] == ("False", "UnsupportedValue")
    assert of_route(found["good"])["Accepted"] == ("True", "Accepted")


def test_a_status_is_written_once() -> None:
    seen = world(gateway(HTTP), http=[route("web")])
    seen.routes["HTTPRoute"][0]["status"] = reported(seen)["web"]
    assert "web" not in reported(seen)


def test_cors_preflight_requests_do_not_reach_the_pods() -> None:
    cors = {"allowOrigins": ["https://*.a.test"], "allowMethods": ["GET"], "maxAge": 60}
    found = only({"filters": [{"type": "CORS", "cors": cors}], "backendRefs": TO_WEB})
    policy = found["typed_per_filter_config"]["envoy.filters.http.cors"]
    assert (policy["allow_methods"], policy["max_age"]) == ("GET", "60")
    assert not policy["forward_not_matching_preflights"]


HEADERS = {"set": [{"name": "a", "value": "1"}], "add": [{"name": "b", "value": "2"}], "remove": ["c"]}
CHANGES = [
    {"type": "RequestHeaderModifier", "requestHeaderModifier": HEADERS},
    {"type": "ResponseHeaderModifier", "responseHeaderModifier": HEADERS},
]
TO = {"type": "ReplacePrefixMatch", "replacePrefixMatch": "/new"}
CORS = {"allowOrigins": ["https://a.test"], "allowCredentials": True, "maxAge": 5, "allowMethods": ["GET"]}


def test_every_filter_can_be_sent_to_envoy() -> None:
    """`compiled` encodes what it returns."""
    (reference,) = TO_WEB
    rules = [
        {
            "backendRefs": [{**reference, "filters": CHANGES}],
            "matches": [match("/one", headers=[{"name": "a", "value": "b"}])],
        },
        {
            "backendRefs": TO_WEB,
            "matches": [match("/two", "RegularExpression", queryParams=[{"name": "a", "value": "b"}], method="PUT")],
            "timeouts": {"request": "5s", "backendRequest": "1s"},
            "filters": [
                *CHANGES,
                {"type": "URLRewrite", "urlRewrite": {"hostname": "b.test", "path": TO}},
                {"type": "RequestMirror", "requestMirror": {"backendRef": reference, "percent": 50}},
                {"type": "CORS", "cors": CORS},
            ],
        },
        {"filters": [*CHANGES, {"type": "RequestRedirect", "requestRedirect": {"path": TO, "statusCode": 308}}]},
    ]
    found = compiled(world(gateway(HTTP), http=[route("web", *rules)]))
    text = str(found.route_configurations)
    for part in ("request_headers_to_remove", "response_headers_to_remove", "request_mirror_policies", "redirect"):
        assert part in text
