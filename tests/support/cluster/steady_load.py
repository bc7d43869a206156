"""Reads a page and writes to the API through a virtual IP, from a laboratory's router, and judges what happened."""

import json
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import pairwise
from pathlib import Path

from tools.harness.machines import Laboratory

MOVE_S = 3.0
"""A request that begins this near to a move of the virtual IP may fail."""


def _note_moves(monitor: subprocess.Popen[str], address: str) -> list[float]:
    """The times at which the router learns another MAC address for the virtual IP."""
    moves, holder = [], None
    for words in map(str.split, monitor.stdout):
        if words[:1] == [address] and "lladdr" in words:
            mac = words[words.index("lladdr") + 1]
            moves += [time.monotonic()] if holder not in (None, mac) else []
            holder = mac
    return moves


@contextmanager
def steady_load(lab: Laboratory, kubeconfig: Path, address: str, host: str) -> Iterator[None]:
    """Asserts that no acknowledged write is lost, and that requests fail only while the virtual IP moves."""
    router = ("nsenter", f"--net=/proc/{lab.router}/ns/net")

    def start(*command: object) -> subprocess.Popen[str]:
        return subprocess.Popen((*router, *map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    monitor = start("ip", "monitor", "neigh")
    lab.inside("ip", "neigh", "flush", address)  # so that the monitor sees the first holder
    reading = (sys.executable, Path(__file__).with_name("steady_reader.py"), host, "/whoami", address)
    # A response that is lost in a move holds a client until its timeout, so an impatient one measures the pause.
    reader, impatient = start(*reading), start("env", "STEADY_LIMIT_S=0.25", *reading)
    writer = start(sys.executable, Path(__file__).with_name("steady_writer.py"), kubeconfig, "load")
    with ThreadPoolExecutor(2) as pool:
        noting, writing = pool.submit(_note_moves, monitor, address), pool.submit(writer.stdout.read)
        try:
            yield
        finally:
            monitor.kill()
            writer.stdin.close()
            responded = json.loads(impatient.communicate()[0])["responded"]
            read = json.loads(reader.communicate()[0])
    for process in (monitor, writer):
        with process:
            pass
    moves, acknowledged = noting.result(), set(writing.result().split())
    listing = (
        "kubectl",
        f"--kubeconfig={kubeconfig}",
        "get",
        "configmaps",
        "-o=jsonpath={.items[*].metadata.labels.turn}",
    )
    stored = set(subprocess.check_output((*router, *listing), text=True).split())
    pauses = [max(end - start for start, end in pairwise(responded) if start - 1 < each < end + 1) for each in moves]
    sys.stdout.write(
        f"{len(acknowledged)} writes, {len(acknowledged - stored)} lost; {len(read['responded'])} responses, "
        f"{len(read['failed'])} failures; pauses at the moves, in s: {[round(each, 2) for each in pauses]}\n"
    )
    assert moves and acknowledged and acknowledged <= stored
    assert all(any(abs(failed - move) < MOVE_S for move in moves) for failed in read["failed"]), read["lost"]
