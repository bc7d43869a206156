"""Record three real etcd members through the loss of their leader and of their quorum, for the dashboard's replay.

./run raft
"""

import asyncio
import logging
import subprocess
import time
from collections.abc import Callable
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

import orjson

from kajitori.api.errors import StatusError
from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.api.meta import Object
from kajitori.app.test_cluster.cluster import Keys, scratch_cluster
from kajitori.client.interface import Client
from kajitori.cluster.etcd.local_members import LocalMembers, local_members
from kajitori.dashboard.etcd import RECORDING
from kajitori.kit.clock import SystemClock
from kajitori.learn.course.variables import etcd_members

SAMPLE_S, PAUSE_S, LIMIT_S = 0.1, 3.0, 180.0


class Recorder:
    """Keeps a frame for each change of the members' state, and for the end of each write."""

    def __init__(self, client: Client) -> None:
        self.frames: list[Object] = []
        self._client, self._began_s, self._numbers = client, time.monotonic(), count()

    @property
    def state(self) -> Object:
        found: Object = self.frames[-1]["state"]
        return found

    async def sample(self, **more: object) -> None:
        state = await etcd_members(self._client)
        if more or not self.frames or state != self.state:
            self.frames.append({"ms": round(1000 * (time.monotonic() - self._began_s)), "state": state, **more})

    async def run(self) -> None:
        while True:
            await asyncio.sleep(SAMPLE_S)
            await self.sample()

    async def write(self) -> None:
        began_s, is_ok = time.monotonic(), True
        obj = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": f"write-{next(self._numbers)}"}}
        try:
            await self._client.create(CONFIG_MAP, obj, "default")
        except StatusError:
            is_ok = False
        await self.sample(write={"ok": is_ok, "ms": round(1000 * (time.monotonic() - began_s), 1)})
        await asyncio.sleep(PAUSE_S)

    async def until(self, holds: Callable[[Object], object]) -> None:
        while not holds(self.state):  # noqa: ASYNC110
            await asyncio.sleep(SAMPLE_S)


async def scenario(recorder: Recorder, members: LocalMembers) -> None:
    await asyncio.sleep(PAUSE_S / 2)
    await recorder.write()
    await members.stop(first := recorder.state["leader"])
    await recorder.write()
    await members.stop(second := recorder.state["leader"])
    await recorder.write()
    await members.start(first)
    await recorder.until(lambda state: state["leader"])
    await recorder.write()
    await members.start(second)
    await recorder.until(lambda state: all(each["leader"] for each in state["members"]))
    await recorder.write()


async def record(folder: Path) -> list[Object]:
    keys = Keys.made_in(folder / "pki", time.time())
    async with (
        asyncio.timeout(LIMIT_S),
        local_members(folder / "etcd", 3, SystemClock()) as members,
        scratch_cluster(keys, members.storage, paths=members.path_handlers()) as cluster,
    ):
        await (recorder := Recorder(cluster.client)).sample()
        sampling = asyncio.create_task(recorder.run())
        try:
            await scenario(recorder, members)
        finally:
            sampling.cancel()
        return recorder.frames


def main() -> None:
    logging.disable(logging.WARNING)
    print("Recording; this takes about a minute.")
    with TemporaryDirectory() as folder:
        frames = asyncio.run(record(Path(folder)))
    version = subprocess.check_output(["etcd", "--version"], text=True).splitlines()[0].split()[-1]
    lines = b",\n".join(map(orjson.dumps, frames))
    RECORDING.write_bytes(b'{"etcd": %b, "frames": [\n%b\n]}\n' % (orjson.dumps(version), lines))
    print(RECORDING)


if __name__ == "__main__":
    main()
