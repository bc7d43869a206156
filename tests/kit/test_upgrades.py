"""A daemon's program counts as upgraded when its installation has ended."""

import asyncio

from kajitori.kit.clock import VirtualClock
from kajitori.kit.upgrades import CHECK_EVERY_S, UpgradeWatch, wait_for_upgrade


def test_a_change_counts_when_all_files_have_settled(tmp_path):
    program, settings = tmp_path / "program", tmp_path / "settings"
    program.write_text("1")
    watch = UpgradeWatch(lambda: [program, settings])
    assert not watch.has_changed()
    program.write_text("22")
    assert not watch.has_changed()
    settings.write_text("new")
    assert [watch.has_changed() for _ in range(3)] == [False, True, True]


async def test_a_removed_program_is_no_upgrade(tmp_path):
    (program := tmp_path / "daemon").touch(0o755)
    clock = VirtualClock()
    waiting = asyncio.ensure_future(wait_for_upgrade(str(program), clock))
    await clock.settle()
    program.unlink()
    await clock.advance(10 * CHECK_EVERY_S)
    assert not waiting.done()
    program.write_text("new")
    program.chmod(0o755)
    await clock.advance(2 * CHECK_EVERY_S)
    assert waiting.done()
