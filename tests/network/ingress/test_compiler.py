"""A compiler remembers its work, which makes it faster and changes nothing else."""

import random
from typing import Any

import pytest

from kajitori.api.meta import Object, ObjectKey
from kajitori.network.envoy.resources.listeners import ListenConfig
from kajitori.network.envoy.resources.model import Lookup
from kajitori.network.ingress import compiler
from kajitori.network.ingress.compiler import Compiler, compile_ingress
from tests.support.network.ingresses import WEB, WEB_SLICE, RandomWorld, ingress


@pytest.mark.parametrize("seed", range(5))
def test_after_any_change_it_gives_what_a_new_one_gives(seed: int) -> None:
    rng, world = random.Random(seed), RandomWorld(seed)
    services: dict[ObjectKey, Object | None] = {}

    def service(key: ObjectKey) -> Object | None:
        return services.setdefault(key, world.service(key))

    lookup, ingresses, old = Lookup(service, world.slices, world.secret), world.ingresses(30), Compiler()
    for step in range(25):
        number = rng.randrange(len(ingresses))
        (ingresses[number],) = world.ingresses(1)
        ingresses[number]["metadata"]["name"] = f"n{step}"
        if services:
            services[rng.choice(sorted(services))] = world.service(ObjectKey("a", f"s{rng.randrange(8)}"))
        assert old.compile(ingresses, lookup, ListenConfig()) == compile_ingress(ingresses, lookup, ListenConfig())


def test_a_change_of_one_ingress_costs_no_work_on_others(monkeypatch: pytest.MonkeyPatch) -> None:
    read: list[str] = []
    read_ingress = compiler.read_ingress

    def counted(found: Object, *more: Any) -> Any:
        read.append(found["metadata"]["name"])
        return read_ingress(found, *more)

    monkeypatch.setattr(compiler, "read_ingress", counted)
    good = [ingress(f"i{number}", "/", host=f"{number}.test") for number in range(50)]
    broken = [ingress(f"b{number}", "/?", annotations={"proxy-body-size": "x"}) for number in range(50)]
    lookup = Lookup(lambda _: WEB, lambda _: [WEB_SLICE], lambda _: None)
    kept = Compiler()
    before = kept.compile([*good, *broken], lookup, ListenConfig()).routes["virtual_hosts"]
    read.clear()
    good[7] = ingress("i7", "/new", host="7.test")
    after = kept.compile([*good, *broken], lookup, ListenConfig()).routes["virtual_hosts"]
    assert read == ["i7"]
    known = {id(host) for host in before}
    assert [host["name"] for host in after if id(host) not in known] == ["7.test"]
