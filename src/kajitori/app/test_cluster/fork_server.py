"""A process from which new clusters fork: `python -m kajitori.app.test_cluster FOLDER`.

It imports everything and runs one cluster up to the moment when it is ready. Every further cluster is a fork of this
process that begins with that one's objects, so that it is ready after some 50 ms and shares the memory of the program.

Requests are lines on standard input, responses are lines on standard output, both in JSON:

    {"id": 1, "nodes": 2, "apiserver": []}  ->  {"id": 1, "pid": 4711, "port": 40123, "kubeconfig": "..."}
                                                {"id": 1, "error": "..."}

A cluster ends when it gets SIGTERM, and all of them end with the fork server, which ends at an empty line or with
its standard input.
"""

import asyncio
import gc
import json
import os
import shutil
import signal
import sys
import time
from pathlib import Path
from typing import Any

import uvloop

from kajitori.app.test_cluster.cluster import Keys, scratch_cluster
from kajitori.app.test_cluster.environment import KUBECONFIG
from kajitori.datadir.failure import one_line
from kajitori.host.readiness import end_with_parent
from kajitori.kit import log
from kajitori.sim.groups import Nodes
from kajitori.storage.memory import MemoryStorage

LOG = "clusters.log"
"""The file in the directory to which all clusters write."""


async def _ripe(keys: Keys, nodes: Nodes) -> MemoryStorage:
    """The objects of a cluster that has just become ready."""
    storage = MemoryStorage()
    async with scratch_cluster(keys, storage, nodes=nodes):
        return storage.copy()


async def _live(folder: Path, keys: Keys, storage: MemoryStorage, request: dict[str, Any]) -> None:
    stopping = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)
    async with scratch_cluster(
        keys, storage, nodes=request["nodes"], port=request.get("port", 0), apiserver=request.get("apiserver", ())
    ) as cluster:
        kubeconfig = folder / str(request["id"]) / KUBECONFIG  # libraries remember clients by this name
        kubeconfig.parent.mkdir()
        keys.write_kubeconfig(kubeconfig, cluster.port)
        _respond(id=request["id"], pid=os.getpid(), port=cluster.port, kubeconfig=str(kubeconfig))
        await stopping.wait()


def _respond(**fields: Any) -> None:
    """One write for each line, so that lines of several processes do not mix."""
    os.write(sys.stdout.fileno(), json.dumps(fields).encode() + b"\n")


def _fork(folder: Path, keys: Keys, storage: MemoryStorage, request: dict[str, Any]) -> int:
    """Returns the pid of the new cluster."""
    if pid := os.fork():
        return pid
    code = 0
    try:
        end_with_parent()
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        os.dup2(os.open(os.devnull, os.O_RDONLY), sys.stdin.fileno())
        uvloop.run(_live(folder, keys, storage, request))
    except BaseException as error:
        _respond(id=request["id"], error=one_line(error))
        code = 1
    finally:
        os._exit(code)


def _has_ended(pid: int, flags: int = os.WNOHANG) -> bool:
    return os.waitpid(pid, flags)[0] == pid


def main() -> None:
    folder = Path(sys.argv[1])
    log.configure(file=folder / LOG)
    keys = Keys.made_in(folder / "pki", time.time())
    ripe: dict[str, MemoryStorage] = {}
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # a Ctrl-C in the terminal is for the tests, which then end this
    clusters: set[int] = set()
    for line in sys.stdin:
        if not line.strip():
            break
        request = json.loads(line)
        nodes = json.dumps(request.setdefault("nodes", 1))
        if nodes not in ripe:
            ripe[nodes] = uvloop.run(_ripe(keys, request["nodes"]))
            gc.freeze()  # a collection in a fork would copy the pages that all share
            gc.enable()
        clusters = {pid for pid in clusters if not _has_ended(pid)}
        clusters.add(_fork(folder, keys, ripe[nodes], request))
    for pid in clusters:
        os.kill(pid, signal.SIGTERM)
    for pid in clusters:
        _has_ended(pid, 0)
    shutil.rmtree(folder, ignore_errors=True)  # the tests may have been killed
