"""HTTPRoutes on a real Envoy, at the port that they share with Ingresses."""

from dataclasses import replace

import pytest

from kajitori.api.meta import Object
from kajitori.network.envoy.resources.model import EnvoyResources
from kajitori.network.envoy.resources.parts import Parts
from kajitori.network.gateway.machine import share_ports
from kajitori.network.ingress.compiler import compile_ingress
from tests.support.network.gateways import TO_WEB, compiled, gateway, listener, match, route, world
from tests.support.network.served import Served

TO_OTHER = [{"name": "other", "port": 80, "weight": 1}]
EXTERNAL_AUTH = {"type": "ExternalAuth", "externalAuth": {"protocol": "HTTP"}}


def serve(served: Served, *rules: Object) -> EnvoyResources:
    listen, lookup = served.envoy.listen, served.lookup()
    seen = world(gateway(listener("http", "HTTP", listen.http_port)), http=[route("web", *rules)])
    found = compiled(replace(seen, service=lookup.service, slices=lookup.slices))
    shared = share_ports(compile_ingress((), lookup, listen), found, listen).resources
    served.envoy.serve(replace(shared, clusters=found.clusters, endpoints=found.endpoints), lookup)
    return shared


def test_a_routes_headers_come_after_the_forwarded_ones(served: Served) -> None:
    change = {"set": [{"name": "X-Forwarded-Host", "value": "public.test"}], "remove": ["x-real-ip"]}
    serve(
        served, {"filters": [{"type": "RequestHeaderModifier", "requestHeaderModifier": change}], "backendRefs": TO_WEB}
    )
    seen = served.ask(headers={"x_forwarded-for": "6.6.6.6", "x_tenant": "a"}).seen["headers"]
    names = ("x-forwarded-host", "x-real-ip", "x-forwarded-for", "x_forwarded-for", "x_tenant")
    assert [seen.get(name) for name in names] == ["public.test", None, "127.0.0.1", None, "a"]


def test_underscores_match_and_only_the_first_spelling_of_a_name_counts(served: Served) -> None:
    headers = [{"name": "x_tenant", "value": "a"}, {"name": "X_Tenant", "value": "b"}]
    serve(served, {"matches": [match("/", headers=headers)], "backendRefs": TO_WEB})
    assert [served.ask(headers={"x_tenant": value}).status for value in "ab"] == [200, 404]


def test_slashes_are_merged_for_matching_and_rewriting_only(served: Served) -> None:
    rewrite = {
        "type": "URLRewrite",
        "urlRewrite": {"path": {"type": "ReplacePrefixMatch", "replacePrefixMatch": "/new"}},
    }
    serve(
        served,
        {"matches": [match("/a")], "backendRefs": TO_OTHER},
        {"matches": [match("/old")], "filters": [rewrite], "backendRefs": TO_WEB},
        {"backendRefs": TO_WEB},
    )
    seen = served.ask("//a//b").seen
    assert (seen["path"], [seen["port"]]) == ("//a//b", served.ports["other"])
    assert served.path_for("//old//b?c") == "/new/b?c"


def test_a_redirect_to_another_scheme_drops_the_listeners_port(served: Served) -> None:
    serve(served, {"filters": [{"type": "RequestRedirect", "requestRedirect": {"scheme": "https"}}]})
    assert served.moved("/a?b", host=f"shop.test:{served.envoy.listen.http_port}") == (302, "https://shop.test/a?b")


@pytest.mark.parametrize(
    "bad",
    [
        {"name": "missing", "port": 80},
        {**TO_OTHER[0], "filters": [EXTERNAL_AUTH]},
        {**TO_OTHER[0], "filters": [{"type": "ExtensionRef", "extensionRef": {"kind": "Middleware"}}]},
    ],
)
def test_the_share_of_a_backend_that_cannot_be_used_gets_500(served: Served, bad: Object) -> None:
    serve(served, {"backendRefs": [{**TO_WEB[0], "weight": 1}, {**bad, "weight": 1}]})
    responses = [served.ask() for _ in range(40)]
    assert {(one.status, one.seen.get("port")) for one in responses} == {(200, *served.ports["web"]), (500, None)}


def test_a_host_with_many_rules_is_split_by_path(envoy_of_module: Served) -> None:
    served, paths = envoy_of_module, [f"/s{number}" for number in range(600)]
    rules = [{"matches": [match(path) for path in paths[start::10]], "backendRefs": TO_OTHER} for start in range(10)]
    resources = serve(served, *rules, {"backendRefs": TO_WEB})
    assert len(Parts().split(resources.routes).parts) > 3
    for path in paths[::50]:
        ports = [served.ask(asked).seen["port"] for asked in (path, f"/{path}//a", f"{path}/%61", f"/{path}x")]
        assert ports == [*served.ports["other"] * 3, *served.ports["web"]]
