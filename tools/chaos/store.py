"""Three machines, each with a member of etcd, that are killed, frozen, cut off and filled while clients write.

The clients use the store as API servers do, each with another member as its own. They stand in the laboratory's router,
so that the machines are lost to them too.
"""

import asyncio
import itertools
import os
import random
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

from kajitori.cluster.etcd.process import SETTINGS
from kajitori.kit.clock import SystemClock
from kajitori.storage.etcd import EtcdStorage
from kajitori.storage.etcd_channel import EtcdAddress
from kajitori.storage.interface import (
    ABSENT,
    Change,
    Conflict,
    Delete,
    OutcomeUnknown,
    Put,
    Record,
    Unavailable,
)
from tools.chaos.history import Outcome, Read, Seen, Write, faults
from tools.harness.cluster import ROOT
from tools.harness.machines import Laboratory, Machine

KEYS, CLIENTS_A_STORE = 5, 4
LOST_S, BETWEEN_S = 6.0, 2.0
RESUMED_MAX_S = 5.0
STARTED_MAX_S = 60.0
DISK = "/var/lib/etcd/disk"
MOUNT = f"""
[ -e {DISK}.img ] || {{ truncate -s 1G {DISK}.img; mkfs.ext4 -q {DISK}.img; }}
mkdir -p {DISK}; mountpoint -q {DISK} || mount -o loop {DISK}.img {DISK}
"""
FILL = f"""
fallocate -l $(( $(df --output=avail -B1 {DISK} | tail -1) - 1048576 )) {DISK}/ballast
dd if=/dev/zero of={DISK}/rest bs=4k
"""


def fill_disk(machine: Machine) -> None:
    machine.run("bash", "-c", FILL, check=False)


def clear_disk(machine: Machine) -> None:
    machine.run("rm", "-f", f"{DISK}/ballast", f"{DISK}/rest")


PAIRS: dict[str, tuple[Callable[[Machine], None], Callable[[Machine], None]]] = {
    "killed": (Machine.kill, Machine.boot),
    "frozen": (Machine.freeze, Machine.thaw),
    "cut off": (Machine.unplug, Machine.plug),
    "mute": (Machine.mute, Machine.unmute),
    "full": (fill_disk, clear_disk),
}
PORT, PEER_PORT = 2379, 2380


def start_member(laboratory: Laboratory, machine: Machine) -> None:
    machine.run("bash", "-c", MOUNT)
    members = ",".join(f"{m.name}=http://{m.address}:{PEER_PORT}" for m in laboratory.machines.values())
    options = {
        "name": machine.name,
        "data-dir": f"{DISK}/data",
        "listen-client-urls": f"http://{machine.address}:{PORT}",
        "advertise-client-urls": f"http://{machine.address}:{PORT}",
        "listen-peer-urls": f"http://{machine.address}:{PEER_PORT}",
        "initial-advertise-peer-urls": f"http://{machine.address}:{PEER_PORT}",
        "initial-cluster": members,
        "log-level": "error",
        **SETTINGS,
    }
    command = machine.command("etcd", "--pre-vote", *(f"--{name}={value}" for name, value in options.items()))
    subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


class Load:
    """Writers and watchers, and what they saw."""

    def __init__(self, addresses: list[str], seed: int) -> None:
        self._addresses = addresses
        self._random = random.Random(seed)
        self._count = itertools.count(1)
        self.writes: list[Write] = []
        self.reads: list[Read] = []
        self.watches: list[list[Seen]] = []
        self.responded_s: dict[EtcdStorage, list[float]] = {}
        """The times of the writes through each store."""
        self.began = asyncio.Event()

    async def run(self, until: asyncio.Event) -> None:
        stores = []
        for turn in range(len(self._addresses)):
            members = ",".join((*self._addresses[turn:], *self._addresses[:turn]))
            stores.append(EtcdStorage(EtcdAddress.parse(f"etcd://{members}?keepalive=2"), SystemClock()))
            self.responded_s[stores[-1]] = []
        watching = []
        async with asyncio.timeout(STARTED_MAX_S):
            for store in stores:
                self.watches.append([])
                watching.append(asyncio.create_task(self._watch(store, await _begin(store), self.watches[-1])))
        self.began.set()
        await asyncio.gather(*(self._client(store, until) for store in stores for _ in range(CLIENTS_A_STORE)))
        end = await stores[0].commit(Put("/end", b"end"), ABSENT)
        self.writes.append(Write("/end", "end", 0, time.monotonic(), time.monotonic(), Outcome.DONE, end))
        await asyncio.wait_for(asyncio.gather(*watching), 60)
        for store in stores:
            await store.close()

    async def _watch(self, store: EtcdStorage, after: int, seen: list[Seen]) -> None:
        async for event in store.watch("", after):
            seen.append(Seen(event.key, event.revision, event.record.value.decode() if event.record else None))
            if event.key == "/end":
                return

    async def _client(self, store: EtcdStorage, until: asyncio.Event) -> None:
        while not until.is_set():
            key = f"/{self._random.randrange(KEYS)}"
            record = await self._read(store, key)
            for _ in range(self._random.randrange(1, 4)):
                record = await self._write(store, key, record)

    async def _read(self, store: EtcdStorage, key: str) -> Record | None:
        while True:
            began_s = time.monotonic()
            try:
                page = await store.scan(key)
            except Unavailable:
                await asyncio.sleep(0.05)
                continue
            record = page.records[0] if page.records else None
            value, modified = (record.value.decode(), record.modified) if record else (None, 0)
            self.reads.append(Read(key, page.revision, value, modified, began_s, time.monotonic()))
            return record

    async def _write(self, store: EtcdStorage, key: str, record: Record | None) -> Record | None:
        value = None if record and self._random.random() < 0.2 else f"v{next(self._count)}"
        write = Write(key, value, record.modified if record else ABSENT, time.monotonic())
        change: Change = Delete(key) if value is None else Put(key, value.encode())
        self.writes.append(write)
        try:
            write.revision = await store.commit(change, write.expect)
        except Conflict as conflict:
            write.outcome = Outcome.REJECTED
            return conflict.current
        except OutcomeUnknown:
            return await self._read(store, key)
        except Unavailable:
            write.outcome = Outcome.REJECTED
            await asyncio.sleep(0.05)
            return record
        write.outcome, write.ended_s = Outcome.DONE, time.monotonic()
        self.responded_s[store].append(write.ended_s)
        return None if value is None else Record(key, value.encode(), 0, write.revision)


async def _begin(store: EtcdStorage) -> int:
    """The revision at which the store begins, as soon as its members have found a leader."""
    while True:
        try:
            return await store.revision()
        except Unavailable:
            await asyncio.sleep(0.2)


async def live(laboratory: Laboratory, rounds: int, seed: int) -> list[str]:
    """The faults of some rounds, in each of which one machine is lost for a while."""
    rng, over, found = random.Random(seed), asyncio.Event(), list[str]()
    machines = list(laboratory.machines.values())
    load = Load([f"{machine.address}:{PORT}" for machine in machines], seed)
    running = asyncio.create_task(load.run(over))
    await asyncio.wait((running, asyncio.create_task(load.began.wait())), return_when=asyncio.FIRST_COMPLETED)
    await asyncio.sleep(BETWEEN_S)
    for number in range(rounds):
        machine, how = rng.choice(machines), rng.choice(list(PAIRS))
        lose, bring_back = PAIRS[how]
        lost_s = time.monotonic()
        await asyncio.to_thread(lose, machine)
        await asyncio.sleep(LOST_S)
        gap_s = max(_longest_gap(moments, lost_s, time.monotonic()) for moments in load.responded_s.values())
        await asyncio.to_thread(bring_back, machine)
        if how in ("killed", "full"):  # etcd ends when it cannot write
            start_member(laboratory, machine)
        print(
            f"round {number}: {machine.name} {how}: {gap_s:.1f} s without a write through one of the stores", flush=True
        )
        if gap_s > RESUMED_MAX_S:
            found.append(f"round {number}: no write for {gap_s:.1f} s after {machine.name} was {how}")
        await asyncio.sleep(BETWEEN_S)
        if running.done():
            break
    over.set()
    await running
    outcomes = [sum(write.outcome is outcome for write in load.writes) for outcome in Outcome]
    print(f"{outcomes[0]} writes, {outcomes[1]} refused, {outcomes[2]} unsure; {len(load.reads)} reads", flush=True)
    contradictions = faults(load.writes, load.reads, load.watches)
    print("the history is", "not linearizable" if contradictions else "linearizable", flush=True)
    return contradictions + found


def _longest_gap(responded_s: list[float], since_s: float, until_s: float) -> float:
    moments = [since_s, *(moment for moment in responded_s if since_s < moment < until_s), until_s]
    return max(after - before for before, after in itertools.pairwise(moments))


def lose_machines(rounds: int, seed: int) -> int:
    """Starts the laboratory, then this module in the router's network. Returns the exit code."""
    laboratory = Laboratory(Path(f"/var/tmp/kajitori-store-{os.getpid()}"), a=3)
    try:
        laboratory.start()
        for machine in laboratory.machines.values():
            start_member(laboratory, machine)
        enter = ("nsenter", f"--net=/proc/{laboratory.router}/ns/net")
        inside = (sys.executable, "-m", "tools.chaos.store", str(laboratory.folder), str(rounds), str(seed))
        return subprocess.run((*enter, *inside), cwd=ROOT, check=False).returncode
    finally:
        laboratory.stop()


def main(folder: str, rounds: str, seed: str) -> int:
    found = asyncio.run(live(Laboratory(Path(folder), a=3), int(rounds), int(seed)))
    print(*found[:20], sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
