"""The main process of an API server with several workers. It holds the listening sockets and SQLite, and serves no
request itself (docs/internals/decisions/0025-api-server-processes.md)."""

import asyncio
import logging
from contextlib import AsyncExitStack
from dataclasses import replace
from typing import Any

from kajitori.apiserver import worker_group
from kajitori.apiserver.http.sockets import own_socket, tcp_socket
from kajitori.apiserver.workers.acceptor import Acceptor
from kajitori.app.components.apiserver_listening import cannot_listen, log_missing_socket
from kajitori.app.components.apiserver_pool import Pool
from kajitori.app.components.datastore import open_sqlite
from kajitori.app.settings.apiserver_processes import check_processes
from kajitori.cluster.component_options import ComponentOptions
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, require_record
from kajitori.cluster.host.processes import stop_limit_s
from kajitori.cluster.host.readiness import notify_ready
from kajitori.kit.clock import SystemClock
from kajitori.kit.errors import CommandError
from kajitori.storage.interface import StorageError
from kajitori.storage.replica_host import ReplicaHost

log = logging.getLogger("kajitori.app")

_CLOSING_S = 2.0
"""The part of the supervisor's limit for a stop that is left for closing the store."""


async def run_main(options: ComponentOptions, stopping: asyncio.Event) -> None:
    """Serve until `stopping` is set, then let the workers finish their requests."""
    layout, clock = Layout(options.data_dir), SystemClock()
    record = require_record(layout)
    record = replace(record, apiserver=(*record.apiserver, *options.apiserver))
    check_processes(record)
    memory, host = worker_group.shared_memory(record.apiserver_processes), None
    async with AsyncExitStack() as stack:
        if record.store == "sqlite":
            try:
                storage = await open_sqlite(layout, record)
            except StorageError as error:
                raise CommandError(str(error)) from error
            stack.push_async_callback(storage.close)
            host = ReplicaHost(storage, worker_group.committed(memory))
            stack.push_async_callback(host.close)
        acceptor = Acceptor(clock)
        stack.callback(acceptor.close)
        pool = Pool(options, record.apiserver_processes, memory, host, acceptor, clock)
        stack.push_async_callback(pool.stop, stop_limit_s(record) - _CLOSING_S)
        stack.callback(acceptor.end)
        await _until(pool, stopping, pool.ready)
        if stopping.is_set():
            return
        _listen(acceptor, layout, record)
        notify_ready()
        log.info("serving with %d workers", record.apiserver_processes)
        await _until(pool, stopping)


async def _until(pool: Pool, *events: asyncio.Event) -> None:
    """Waits for one of the events. Raises CommandError when the pool fails."""
    tasks = [asyncio.create_task(event.wait()) for event in events]
    awaited: list[asyncio.Future[Any]] = [pool.failure, *tasks]
    await asyncio.wait(awaited, return_when=asyncio.FIRST_COMPLETED)
    for task in tasks:
        task.cancel()
    if pool.failure.done():
        raise CommandError(pool.failure.result())


def _listen(acceptor: Acceptor, layout: Layout, record: ClusterRecord) -> None:
    try:
        for address in record.listen_addresses:
            acceptor.listen(tcp_socket(address, record.port))
    except OSError as error:
        raise cannot_listen(record, error) from error
    try:
        acceptor.listen(own_socket(layout.api_socket))
    except OSError as error:
        log_missing_socket(layout, error)
