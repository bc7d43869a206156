"""The decision log buffers briefly, stays bounded, and survives a failing disk."""

from types import SimpleNamespace

from kajitori.kit.clock import VirtualClock
from kajitori.scheduler.results.decision_log import DecisionLog

RECORD = SimpleNamespace(document=dict)


async def test_records_are_written_soon_and_a_burst_does_not_fill_the_memory(tmp_path):
    clock, path = VirtualClock(), tmp_path / "log"
    log = DecisionLog(path, clock)
    log(RECORD)
    log(RECORD)
    assert (path.read_text(), path.stat().st_mode & 0o777) == ("", 0o600)
    await clock.advance(0.15)
    assert path.read_text() == "{}\n" * 2
    for _ in range(1000):
        log(RECORD)
    assert path.read_text().count("\n") == 1002


async def test_each_outage_of_the_disk_is_logged_once(tmp_path, caplog):
    path = tmp_path / "log"
    log = DecisionLog(path, VirtualClock())
    for outage in (1, 2):
        path.unlink()
        path.mkdir()
        for _ in range(3):
            log(RECORD)
            log.flush()
        assert len(caplog.records) == outage
        path.rmdir()
        log(RECORD)
        log.flush()
        assert path.read_text() == "{}\n"
