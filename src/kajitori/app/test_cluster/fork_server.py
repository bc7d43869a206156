"""A process from which new clusters fork: `python -m kajitori.app.test_cluster FOLDER`.

It imports everything and runs one cluster up to the moment when it is ready. Every further cluster is a fork of this
process that begins with that one's objects, so that it is ready after some 50 ms and shares the memory of the program.

Requests are lines on standard input, responses are lines on standard output, both in JSON:

    {"id": 1, "nodes": 2, "apiserver": []}  ->  {"id": 1, "pid": 4711, "port": 40123, "kubeconfig": "..."}
                                                {"id": 1, "error": "..."}

A cluster ends when it gets SIGTERM, and all of them end with the fork server, which ends at an empty line or with
its standard input.

On a system without forks, each cluster is a new interpreter. One is started ahead of time, and waits for its request.
"""

import asyncio
import gc
import json
import logging
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from functools import partial
from itertools import takewhile
from pathlib import Path
from typing import Any, NoReturn

from kajitori.app.settings.features import features_of
from kajitori.app.test_cluster.cluster import Keys, scratch_cluster
from kajitori.app.test_cluster.environment import KUBECONFIG
from kajitori.kit import log
from kajitori.kit.error_text import one_line
from kajitori.kit.interpreter import module_command
from kajitori.kit.system import event_loop, signals
from kajitori.kit.system.children import fork, has_ended, spawn
from kajitori.kit.system.processes import end_with_parent
from kajitori.kit.system.support import FORKS
from kajitori.sim.groups import Nodes
from kajitori.storage.memory import MemoryStorage
from kajitori.upstream.features import Features, active, use

LOG = "clusters.log"
"""The file in the directory to which all forks write."""
_ONE = "--one"


async def _ripe(keys: Keys, nodes: Nodes) -> MemoryStorage:
    """The objects of a cluster that has just become ready."""
    storage = MemoryStorage()
    async with scratch_cluster(keys, storage, nodes=nodes):
        return storage.copy()


async def _live(folder: Path, keys: Keys, storage: MemoryStorage, request: dict[str, Any]) -> None:
    stopping = asyncio.Event()
    signals.on_signal((signals.SIGTERM,), lambda _: stopping.set())
    async with scratch_cluster(
        keys, storage, nodes=request["nodes"], port=request.get("port", 0), apiserver=request["apiserver"]
    ) as cluster:
        kubeconfig = folder / str(request["id"]) / KUBECONFIG  # libraries remember clients by this name
        kubeconfig.parent.mkdir()
        keys.write_kubeconfig(kubeconfig, cluster.port)
        _respond(id=request["id"], pid=os.getpid(), port=cluster.port, kubeconfig=str(kubeconfig))
        await stopping.wait()


def _respond(**fields: Any) -> None:
    """One write for each line, so that lines of several processes do not mix."""
    os.write(sys.stdout.fileno(), json.dumps(fields).encode() + b"\n")


def _serve_one(folder: Path, keys: Keys, storage: MemoryStorage, request: dict[str, Any]) -> NoReturn:
    code = 0
    try:
        end_with_parent()
        os.dup2(os.open(os.devnull, os.O_RDONLY), sys.stdin.fileno())
        event_loop.run(_live(folder, keys, storage, request))
    except BaseException as error:
        _respond(id=request["id"], error=one_line(error))
        code = 1
    finally:
        os._exit(code)


def _requests() -> Iterator[dict[str, Any]]:
    """The process switches to the features of each, which the pool has checked."""
    for line in takewhile(str.strip, sys.stdin):
        request = {"nodes": 1, "apiserver": []} | json.loads(line)
        use(features_of(request["apiserver"]))
        yield request


def _fork_clusters(folder: Path, keys: Keys) -> None:
    ripe: dict[tuple[str, Features], MemoryStorage] = {}
    clusters: set[int] = set()
    for request in _requests():
        shape = json.dumps(request["nodes"]), active()
        if shape not in ripe:
            ripe[shape] = event_loop.run(_ripe(keys, request["nodes"]))
            gc.freeze()  # a collection in a fork would copy the pages that all share
            gc.enable()
        clusters = {pid for pid in clusters if not has_ended(pid)}
        if not (pid := fork()):
            _serve_one(folder, keys, ripe[shape], request)
        clusters.add(pid)
    for pid in clusters:
        signals.send(pid, signals.SIGTERM)
    for pid in clusters:
        has_ended(pid, wait=True)


def _spawn_clusters(folder: Path) -> None:
    command = module_command("kajitori.app.test_cluster", str(folder), _ONE)
    start = partial(spawn, command, stdin=subprocess.PIPE, stdout=sys.stdout, stderr=sys.stderr)
    clusters = [start()]
    for request in _requests():
        waiting = clusters[-1].popen
        assert waiting.stdin is not None
        try:
            with waiting.stdin:
                waiting.stdin.write(json.dumps(request).encode() + b"\n")
        except OSError:
            _respond(id=request["id"], error="its process exited")
        clusters = [*(each for each in clusters if each.popen.poll() is None), start()]
    for each in clusters:
        each.send_signal(signals.SIGTERM)
    for each in clusters:
        each.wait()


def main() -> None:
    folder, is_cluster = Path(sys.argv[1]), _ONE in sys.argv[2:]
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # a Ctrl-C in the terminal is for the tests, which then end this
    log.configure(file=folder / (f"{os.getpid()}-{LOG}" if is_cluster else LOG))
    keys = Keys.made_in(folder / "pki", time.time())
    if is_cluster:
        gc.freeze()
        gc.enable()
        for request in _requests():
            _serve_one(folder, keys, MemoryStorage(), request)
        return
    if FORKS:
        _fork_clusters(folder, keys)
    else:
        _spawn_clusters(folder)
    logging.shutdown()
    shutil.rmtree(folder, ignore_errors=True)  # the tests may have been killed
