"""A table of nftables counts as lost when any part of it is gone."""

import json
from types import SimpleNamespace
from typing import Any

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.network.errors import CommandFailed
from kajitori.network.family import IPV4
from kajitori.network.kernel.tables.kernel_table import AFTER_REPAIR_S, KernelTable, TableForm
from kajitori.network.kernel.tables.ruleset import Names, Ruleset, count_rules

RULE = {"rule": {"chain": "a"}}


@pytest.mark.parametrize(
    ("listing", "is_there"),
    [([{"chain": {"name": "a"}}, RULE], True), ([{"chain": {"name": "a"}}], False), (None, False)],
)
async def test_table_is_rewritten_when_a_chain_or_set_is_missing(
    monkeypatch: pytest.MonkeyPatch, listing: list[Any] | None, is_there: bool
) -> None:
    sent: list[str] = []

    async def nft(text: str) -> None:
        sent.append(text)

    async def run(*argv: str, stdin: str = "") -> str:
        if listing is None:
            raise CommandFailed(argv, 1, "No such file or directory")
        return json.dumps({"nftables": listing})

    monkeypatch.setattr("kajitori.network.kernel.tables.kernel_table.nft", nft)
    monkeypatch.setattr("kajitori.network.kernel.tables.kernel_table.run", run)
    monkeypatch.setattr("kajitori.network.kernel.command.run", run)
    table = KernelTable(
        TableForm("t", "things", "skeleton\n", lambda found: Ruleset(count_rules(found)), "heart"), VirtualClock()
    )
    wanted = Ruleset({"a": ("accept",)})
    await table.apply(wanted, Names())
    assert await table.check() is is_there
    await table.apply(wanted, Names())
    assert sent[-1].startswith("skeleton") is not is_there


async def test_check_right_after_a_repair_is_deferred(monkeypatch: pytest.MonkeyPatch) -> None:
    listing = [{"chain": {"name": "a"}}]
    looks: list[float] = []

    async def nft(text: str) -> None: ...

    async def run(*argv: str, stdin: str = "") -> str:
        return json.dumps({"nftables": listing})

    monkeypatch.setattr("kajitori.network.kernel.tables.kernel_table.nft", nft)
    monkeypatch.setattr("kajitori.network.kernel.tables.kernel_table.run", run)
    monkeypatch.setattr("kajitori.network.kernel.command.run", run)
    clock, wanted = VirtualClock(), Ruleset({"a": ("accept",)})
    table = KernelTable(TableForm("t", "things", "", lambda found: Ruleset(count_rules(found)), "heart"), clock)
    await table.apply(wanted, Names())
    assert not await table.check()
    await table.apply(wanted, Names())
    listing.append(RULE)
    began_s = clock.monotonic()
    for _ in range(3):
        assert await table.check()
        table.check_later(lambda: looks.append(clock.monotonic() - began_s))
    await clock.advance(60)
    assert looks == [AFTER_REPAIR_S]


async def test_a_table_that_was_never_written_or_has_lost_its_first_chain_is_not_right(namespace) -> None:
    table = KernelTable(SimpleNamespace(family=IPV4, name="own", heart="heart"), VirtualClock())
    assert [await table.check(), await table._is_alive()] == [False, False]
    namespace.sh("nft add table ip own; nft add chain ip own heart")
    assert not await table._is_alive()
    namespace.sh("nft add rule ip own heart accept")
    assert await table._is_alive()
