"""Writes through the switch of a joined machine without a pause, and prints the time of each response.

python -m tools.benchmarks.apiserver.failover_client KUBECONFIG
"""

import asyncio
import sys
import time
from contextlib import suppress
from itertools import count
from pathlib import Path

import uvloop

from kajitori.api.errors import AlreadyExists, StatusError
from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.client.http import DirectClient
from kajitori.client.interface import Disconnected
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.kit.clock import SystemClock

PAUSE_S = 0.02
_OBJECT = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "failover", "namespace": "default"}}


async def write(kubeconfig: Path) -> None:
    client = DirectClient(read_kubeconfig(kubeconfig), SystemClock(), "failover")
    with suppress(AlreadyExists):
        await client.create(CONFIG_MAP, _OBJECT)
    for number in count():
        try:
            await client.patch(CONFIG_MAP, "failover", {"data": {"number": str(number)}}, "default")
            print(time.monotonic(), flush=True)
        except (StatusError, Disconnected) as error:
            print(f"{time.monotonic()} {error}", file=sys.stderr, flush=True)
        await asyncio.sleep(PAUSE_S)


if __name__ == "__main__":
    uvloop.run(write(Path(sys.argv[1])))
