"""Rules that are updated change by change equal those that are made all at once."""

import random
from typing import Any

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.network.family import IPV4
from kajitori.network.kernel.tables.kernel_table import RETIRE_AFTER_S, Applied, KernelTable
from kajitori.network.kernel.tables.ruleset import Names, Ruleset, difference, merge
from kajitori.network.proxy.observed import form_of
from kajitori.network.proxy.table import TABLE, TableConfig, clients
from kajitori.network.proxy.union import Union


def some_rules(rng: random.Random, owner: int) -> Ruleset:
    """Chains belong to one owner each; keys, members and sets may be shared."""
    return Ruleset(
        {f"svc-{owner}-{n}": (f"rule {rng.randint(0, 2)}",) for n in range(rng.randint(0, 3))},
        {"ips": {f"k{rng.randint(0, 9)}": f"goto {owner}" for _ in range(3)}},
        {"hairpin": frozenset(f"m{rng.randint(0, 9)}" for _ in range(3))},
        {f"aff-{rng.randint(0, 5)}": clients(IPV4) for _ in range(rng.randint(0, 2))},
    )


def plain(rules: Ruleset) -> tuple[Any, ...]:
    maps = {name: dict(found) for name, found in rules.maps.items() if found}
    elements = {name: set(found) for name, found in rules.elements.items() if found}
    return dict(rules.chains), maps, elements, dict(rules.sets)


@pytest.mark.parametrize("seed", range(20))
def test_union_equals_a_full_merge(seed: int) -> None:
    rng, union, parts = random.Random(seed), Union(), dict[int, Ruleset]()
    applied = Applied(Ruleset())
    for _ in range(60):
        for owner in rng.sample(range(8), rng.randint(1, 3)):
            rules = some_rules(rng, owner) if rng.random() < 0.7 else None
            union.put(owner, rules)
            parts.pop(owner, None)
            if rules is not None:
                parts[owner] = rules
        wanted = merge(parts[owner] for owner in sorted(parts))
        assert plain(union.rules) == plain(wanted)
        old, new = union.touched.of(applied.rules), union.touched.of(union.rules)
        assert difference(TABLE, old, new) == difference(TABLE, applied.rules, wanted)
        applied.replace(old, new)
        assert plain(applied.rules) == plain(wanted)
        union.settle()


def test_update_examines_only_changed_chains() -> None:
    union = Union()
    for owner in range(1000):
        union.put(owner, some_rules(random.Random(owner), owner))
    union.settle()
    union.put(7, Ruleset({"svc-7-0": ("new",)}))
    union.put(8, some_rules(random.Random(8), 8))
    assert all(name.startswith("svc-7-") for name in union.touched.chains)
    assert "svc-7-0" in union.touched.chains


async def test_table_from_an_earlier_process_is_compared_in_full(monkeypatch: pytest.MonkeyPatch) -> None:
    sent: list[str] = []

    async def nft(text: str) -> None:
        sent.append(text)

    clock = VirtualClock()
    table = KernelTable(form_of(TableConfig()), clock)
    before = Ruleset({"svc-old": ("a",), "svc-kept": ("b",)}, {"service-ips": {"x": "goto svc-old"}})

    async def observe() -> Ruleset:
        return before

    monkeypatch.setattr("kajitori.network.kernel.tables.kernel_table.nft", nft)
    monkeypatch.setattr(table, "_observe", observe)
    await table.adopt()
    wanted = Ruleset({"svc-kept": ("b",), "svc-new": ("c",)})
    await table.apply(wanted, Names())
    assert "flush chain ip kajitori-proxy svc-old" in sent[-1]
    assert "add rule ip kajitori-proxy svc-new c" in sent[-1]
    assert "svc-kept" not in sent[-1]
    await clock.advance(RETIRE_AFTER_S)
    await table.apply(wanted, Names())
    gone = "chain ip kajitori-proxy svc-old\n"
    assert sent[-1] == f"flush {gone}delete {gone}"
    await table.apply(wanted, Names())
    assert sent[-1] == ""
