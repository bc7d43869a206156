"""Thousands of bad routes do not slow down the others: only a route that changes is compiled."""

import pytest

from kajitori.api.meta import Object
from kajitori.network.gateway import compiler, route_compiler
from kajitori.network.gateway.addresses import give
from kajitori.network.gateway.compiler import Compiler
from tests.support.network.gateways import POOL, gateway, listener, match, route, world

COUNT = 10_000


def bad(number: int) -> Object:
    rule = {"matches": [match("(", "RegularExpression")], "backendRefs": [{"name": "missing", "port": 80}]}
    return route(f"bad-{number}", rule, hostnames=[f"bad-{number}.test"])


@pytest.mark.unsampled
def test_change_recomputes_one_route_among_ten_thousand_invalid_ones(monkeypatch: pytest.MonkeyPatch) -> None:
    compiled: list[str] = []

    def counted(found: Object, *rest: object) -> route_compiler.Outcome:
        compiled.append(found["metadata"]["name"])
        return route_compiler.compile_route(found, *rest)  # type: ignore[arg-type]

    monkeypatch.setattr(compiler, "compile_route", counted)
    seen = world(gateway(listener("http", "HTTP", 80)), http=[bad(number) for number in range(COUNT)])
    addresses, remembering = give(seen.gateways, [POOL]), Compiler()
    remembering.compile(seen, addresses)
    assert len(compiled) == COUNT
    seen.routes["HTTPRoute"].append(route("good", hostnames=["good.test"]))  # type: ignore[attr-defined]
    found = remembering.compile(seen, addresses)
    assert compiled[COUNT:] == ["good"]
    (routes,) = found.route_configurations.values()
    (good,) = (host for host in routes["virtual_hosts"] if host["name"] == "good.test")
    assert len(good["routes"]) == 3
