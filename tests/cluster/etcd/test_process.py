"""When the process of the cluster's embedded etcd ends, and when it starts again."""

import asyncio
from pathlib import Path

import pytest

from kajitori.cluster.component_options import ComponentOptions
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.cluster.etcd import process
from kajitori.kit.errors import CommandError

WAITS = ("sleep", "60")
ENDS = ("sh", "-c", """echo '{"level": "fatal", "msg": "no space left"}' >&2; exit 1""")


async def _never(*_: object) -> None:
    await asyncio.Event().wait()


async def _at_once(*_: object) -> str:
    return "another address"


def run(
    folder: Path, monkeypatch: pytest.MonkeyPatch, program: tuple[str, ...], *, outdated: int = 0, stops: bool = False
) -> int:
    """How often the program is started. `outdated` is how often it has to start again; then the component is asked to
    stop, if it `stops`."""
    write_record(Layout(folder), ClusterRecord(nodes=0, store="etcd"))
    starts, stopping = list[bool](), asyncio.Event()

    async def turn_to_restart(*_: object) -> None:
        if len(starts) <= outdated:
            return
        if stops:
            stopping.set()
        await _never()

    monkeypatch.setattr(process, "reject_clone", _at_once)
    monkeypatch.setattr(process, "note_trusted", lambda _: starts.append(True))
    monkeypatch.setattr(process, "command", lambda *_: program)
    monkeypatch.setattr(process, "turn_to_restart", turn_to_restart)
    asyncio.run(process.run_etcd(ComponentOptions(data_dir=folder), stopping))
    return len(starts)


def test_etcd_restarts_for_ca_changes_until_stopped(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert run(tmp_path, monkeypatch, WAITS, stops=True) == 1
    assert run(tmp_path, monkeypatch, WAITS, outdated=2, stops=True) == 3


def test_unexpected_exit_is_an_error_with_the_last_log_lines(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(CommandError, match="etcd exited: no space left"):
        run(tmp_path, monkeypatch, ENDS)


@pytest.mark.parametrize(
    ("records", "remedy"),
    [
        (
            (
                '{"level": "warn", "msg": "the member has been permanently removed from the cluster"}',
                '{"level": "warn", "msg": "rejected connection"}',
            ),
            "was removed from the cluster.*`kajitori store rejoin`",
        ),
        (
            (
                "panic: tocommit(9) is out of range [lastIndex(5)]. Was the raft log corrupted, truncated, or lost?",
                "go.etcd.io/etcd/raft/node.go:242 +0x24a",
            ),
            "disk is an outdated copy.*`kajitori store rejoin`",
        ),
        (("panic: something else", "goroutine 141 [running]:"), "etcd exited: panic: something else"),
    ],
)
def test_exit_error_uses_the_fatal_line_and_not_later_output(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, records: tuple[str, ...], remedy: str
) -> None:
    with pytest.raises(CommandError, match=remedy):
        run(tmp_path, monkeypatch, ("sh", "-c", "printf '%s\\n' \"$@\" >&2", "etcd", *records))


def test_etcd_stops_when_the_machines_address_changes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(process, "_other_address", _at_once)
    with pytest.raises(CommandError, match="another address"):
        run(tmp_path, monkeypatch, WAITS)
