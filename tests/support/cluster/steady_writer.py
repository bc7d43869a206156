"""Creates ConfigMaps steadily until its input ends, on a machine of a laboratory.

    python steady_writer.py KUBECONFIG NAME

Each one has a label of its own and a name that the server chooses, so that a write that was carried out twice shows.
A line of the output is the label of an acknowledged write.
"""

import asyncio
import itertools
import sys
from pathlib import Path

from kajitori.api.errors import StatusError
from kajitori.api.kinds import core
from kajitori.client.http import DirectClient, HttpClient
from kajitori.client.interface import Disconnected
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.client.transport import TransportSettings
from kajitori.kit.clock import SystemClock

WRITERS, PAUSE_S = 2, 0.05
LABEL = "turn"


async def write(client: HttpClient, name: str, stopping: asyncio.Event) -> None:
    for turn in itertools.count():
        if stopping.is_set():
            return
        label = f"{name}-{turn}"
        metadata = {"generateName": "steady-", "namespace": "default", "labels": {LABEL: label}}
        try:
            await client.create(core.CONFIG_MAP, {"metadata": metadata})
            print(label, flush=True)  # noqa: T201 -- the test reads this
        except StatusError, Disconnected:
            pass
        await asyncio.sleep(PAUSE_S)


async def main(kubeconfig: str, name: str) -> None:
    client = DirectClient(
        read_kubeconfig(Path(kubeconfig)), SystemClock(), settings=TransportSettings(connections=WRITERS, timeout_s=5.0)
    )
    stopping = asyncio.Event()
    writers = [asyncio.create_task(write(client, f"{name}-{number}", stopping)) for number in range(WRITERS)]
    await asyncio.to_thread(sys.stdin.read)
    stopping.set()
    await asyncio.gather(*writers)
    await client.close()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
