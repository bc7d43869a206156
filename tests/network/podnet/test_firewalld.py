"""The cluster's entries in firewalld's zone `trusted`."""

import asyncio
import json
from pathlib import Path

import pytest

from kajitori.network.errors import CommandFailed
from kajitori.network.layout import POD_BRIDGE, ClusterNetwork
from kajitori.network.podnet import firewalld
from tests.support.doubles import stub

NETWORK = ClusterNetwork()


def test_entries_follow_the_machines_and_those_of_the_administrator_stay(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    zone, record = {"interface": set[str](), "source": {"192.0.2.1"}}, tmp_path / "record"

    programs = []

    async def firewall_cmd(program: str, _zone: str, *options: str) -> str:
        programs.append(program)
        if program == "nft":
            return "".join(
                f'iifname "{value}" jump filter_IN_trusted\n' for values in zone.values() for value in values
            )
        for option in set(options) - {"--list-all"}:
            verb, kind, value = option.removeprefix("--").replace("-", "=", 1).split("=")
            (zone[kind].add if verb == "add" else zone[kind].remove)(value)
        return "".join(f"  {kind}s: {' '.join(values)}\n" for kind, values in zone.items())

    def keep(*machines: str) -> bool:
        return asyncio.run(firewalld.open_firewalld(NETWORK, machines, record))

    monkeypatch.setattr(firewalld, "run", firewall_cmd)
    assert keep()
    programs.clear()
    assert not keep()
    assert programs == ["nft"], "firewall-cmd is too slow to run after every change"
    assert zone == {"interface": {POD_BRIDGE, NETWORK.bridge}, "source": {"192.0.2.1"}}
    assert keep("192.0.2.1", "192.0.2.2")
    assert {"192.0.2.2", *NETWORK.pod_cidrs} <= zone["source"]
    assert keep("192.0.2.1")
    assert "192.0.2.2" not in zone["source"]
    asyncio.run(firewalld.close_firewalld(record))
    assert zone == {"interface": set(), "source": {"192.0.2.1"}}
    assert not record.exists()


@pytest.mark.parametrize("is_running", [True, False])
async def test_closing_removes_only_its_own_entries_and_a_stopped_firewalld_has_none(tmp_path, monkeypatch, is_running):
    (record := tmp_path / "record").write_text(json.dumps(["source=192.0.2.1", "source=192.0.2.2"]))
    present = {"source=192.0.2.1", "source=192.0.2.9"}
    stub(
        monkeypatch, firewalld, "_present", effect=[present if is_running else CommandFailed(["firewall-cmd"], 252, "")]
    )
    run = stub(monkeypatch, firewalld, "run", "")
    await firewalld.close_firewalld(record)
    assert [call.args[2:] for call in run.call_args_list] == [("--remove-source=192.0.2.1",)] * is_running
    assert not record.exists()
