"""A real file system that fills up: the store reports it, keeps acknowledged writes, and continues once space is
free."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tools.harness.cluster import LIMIT_S

# This runs in its own mount namespace, so that the mount ends with the process.
SCENARIO = """
import asyncio, subprocess, sys
from pathlib import Path
from kajitori.storage.interface import Put, Unavailable
from kajitori.storage.sqlite import SqliteStorage

folder = Path(sys.argv[1])
subprocess.run(["mount", "-t", "tmpfs", "-o", "size=8m", "tmpfs", folder], check=True)
path = folder / "state.db"


async def fill_up():
    store = await SqliteStorage.open(path)
    kept = {}
    ballast = folder / "ballast"
    ballast.write_bytes(bytes(5 << 20))
    while True:
        key = f"/pods/{len(kept)}"
        try:
            kept[key] = await store.commit(Put(key, bytes(3_000)))
        except Unavailable as error:
            assert f"{path}: the disk is full" in str(error), error
            break
    assert kept and (await store.read("/pods/0")).modified == kept["/pods/0"]
    ballast.unlink()
    for n in range(20):
        kept[f"/after/{n}"] = await store.commit(Put(f"/after/{n}", bytes(3_000)))
    await store.close()
    return kept


async def look(kept):
    store = await SqliteStorage.open(path)
    page = await store.scan("")
    assert {r.key: r.modified for r in page.records} == kept
    assert page.revision == max(kept.values())
    await store.close()


asyncio.run(look(asyncio.run(fill_up())))
print("kept")
"""


WITH_RESERVE = """
import asyncio, contextlib, subprocess, sys
from pathlib import Path
from kajitori.kit.disk_reserve import PIECE_BYTES, DiskReserve
from kajitori.storage.interface import Delete, Put, Unavailable
from kajitori.storage.sqlite import SqliteStorage
from kajitori.storage.sqlite_full_disk import StoreReserve

folder = Path(sys.argv[1])
subprocess.run(["mount", "-t", "tmpfs", "-o", "size=40m", "tmpfs", folder], check=True)
path, ballast, space = folder / "state.db", folder / "ballast", DiskReserve(folder, 8)


def take_all_free_space():
    with ballast.open("ab", buffering=0) as file, contextlib.suppress(OSError):
        while True:
            file.write(bytes(4096))


async def is_rejected(store, change):
    try:
        await store.commit(change)
    except Unavailable as error:
        assert "the disk is full" in str(error) and "delete the pod and the claim" in str(error), error
        return True
    return False


async def main():
    space.fill()
    store = await SqliteStorage.open(path, reserve=StoreReserve(space, "/accounts/"))
    kept = {f"/pods/{n}": await store.commit(Put(f"/pods/{n}", bytes(3_000))) for n in range(100)}
    take_all_free_space()
    assert await is_rejected(store, Put("/pods/new", b"small"))
    assert await is_rejected(store, Put("/pods/0", bytes(300_000)))
    assert space.held_bytes() == 8 * PIECE_BYTES
    # These write several times the reserve into the log, while a pod takes whatever is released.
    for n in range(3_000):
        kept["/pods/1"] = await store.commit(Put("/pods/1", bytes(500)))
        take_all_free_space()
        if n % 100 == 0:
            await store.compact(kept["/pods/1"])
    assert space.held_bytes() >= 4 * PIECE_BYTES, space.held_bytes()
    kept["/accounts/a"] = await store.commit(Put("/accounts/a", b"account"))
    await store.commit(Delete("/pods/2"))
    del kept["/pods/2"]
    ballast.unlink()
    kept["/pods/new"] = await store.commit(Put("/pods/new", bytes(300_000)))
    await store.close()
    store = await SqliteStorage.open(path)
    page = await store.scan("")
    assert {r.key: r.modified for r in page.records} == kept and page.revision == 1 + 100 + 3_000 + 3
    await store.close()


asyncio.run(main())
print("kept")
"""


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
@pytest.mark.parametrize("scenario", [SCENARIO, WITH_RESERVE], ids=["without a reserve", "with a reserve"])
def test_a_full_file_system_loses_nothing(tmp_path: Path, scenario: str):
    command = ["unshare", "--mount", sys.executable, "-c", scenario, str(tmp_path)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=LIMIT_S)
    assert (done.returncode, done.stdout) == (0, "kept\n"), done.stderr
