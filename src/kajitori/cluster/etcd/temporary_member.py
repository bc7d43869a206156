"""Access to the store for one command. While the cluster is stopped, this server's etcd member runs just for that."""

import asyncio
import signal
import subprocess
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager

from kajitori.cluster.datadir.failure import last_words
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import is_running
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.etcd.member import CLIENT_PORT, LOOPBACK, store_url
from kajitori.cluster.etcd.process import command
from kajitori.kit.clock import Clock, within
from kajitori.kit.errors import CommandError
from kajitori.kit.waiting import waiting_for
from kajitori.storage.etcd import EtcdStorage
from kajitori.storage.etcd_channel import EtcdAddress
from kajitori.storage.interface import Unavailable

RESPONSE_LIMIT_S, LOOK_S = 60.0, 0.1


@asynccontextmanager
async def brief_member(
    layout: Layout, record: ClusterRecord, clock: Clock, options: Sequence[str] = ()
) -> AsyncIterator[EtcdStorage]:
    """The store in this member alone. Raises CommandError when it does not respond."""
    log = layout.log("etcd").with_suffix(".err")
    log.parent.mkdir(parents=True, exist_ok=True)
    with log.open("wb") as errors:
        process = await asyncio.create_subprocess_exec(
            *command(layout, record), *options, stdin=subprocess.DEVNULL, stdout=errors, stderr=errors
        )
    _, _, query = store_url(layout).partition("?")
    store = EtcdStorage(EtcdAddress.parse(f"etcd://{LOOPBACK}:{CLIENT_PORT}?{query}"), clock)
    try:
        until_s = clock.monotonic() + RESPONSE_LIMIT_S
        with waiting_for("etcd to respond"):
            while not await _responds(store):
                if process.returncode is not None or clock.monotonic() > until_s:
                    raise CommandError(f"etcd does not respond: {last_words(log)} (see {log})")
                await clock.sleep(LOOK_S)
        yield store
    finally:
        await store.close()
        if process.returncode is None:
            process.send_signal(signal.SIGTERM)
        try:
            await within(clock, RESPONSE_LIMIT_S, process.wait())
        except TimeoutError:
            process.kill()


@asynccontextmanager
async def running_store(layout: Layout, record: ClusterRecord, clock: Clock) -> AsyncIterator[EtcdStorage]:
    """The store of a cluster that may be running."""
    if not is_running(layout):
        async with brief_member(layout, record, clock) as store:
            yield store
        return
    store = EtcdStorage(EtcdAddress.parse(store_url(layout)), clock)
    try:
        yield store
    finally:
        await store.close()


async def _responds(store: EtcdStorage) -> bool:
    try:
        await store.revision()
        return True
    except Unavailable:
        return False
