"""Other programs' changes of the kernel's state are reported, and our own changes of nftables are not."""

import asyncio
import os
import subprocess
import sys

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.network.kernel.command import nft
from kajitori.network.kernel.monitor import EVERY_S, INTERVAL_S, KernelChanges


@pytest.mark.needs("nft")
@pytest.mark.skipif(os.geteuid() != 0, reason="needs a network namespace")
def test_only_changes_by_others_are_reported() -> None:
    done = subprocess.run(["unshare", "--net", sys.executable, __file__], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


async def main() -> None:
    clock = VirtualClock()
    kernel, seen = KernelChanges(clock), list[float]()
    kernel.subscribe(lambda: seen.append(clock.monotonic()))
    task = asyncio.ensure_future(kernel.run())
    await clock.advance(1)
    await nft("add table ip some\n")
    await clock.advance(INTERVAL_S)
    assert seen == []
    await asyncio.to_thread(subprocess.run, ["nft", "flush", "ruleset"], check=True)
    await clock.advance(INTERVAL_S)
    assert len(seen) == 1
    await clock.advance(EVERY_S + INTERVAL_S)
    assert len(seen) == 2, "events may be lost"
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


if __name__ == "__main__":
    asyncio.run(main())
