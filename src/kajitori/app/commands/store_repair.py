"""`kajitori store` repairs a stopped server's member of the cluster's etcd."""

import asyncio
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from kajitori.client.servers import host_and_port, is_address
from kajitori.cluster.api_balancer.choice import remembered
from kajitori.cluster.certificates.address_change import at_present_address
from kajitori.cluster.credentials.prepare import prepare
from kajitori.cluster.datadir.known_servers import read_servers, write_servers
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import lock_data_dir
from kajitori.cluster.datadir.record import ClusterRecord, require_record, write_record
from kajitori.cluster.etcd.member import CLIENT_PORT
from kajitori.cluster.etcd.membership import go_on_alone, replace_member
from kajitori.kit.addresses import with_port
from kajitori.kit.clock import SystemClock
from kajitori.kit.errors import CommandError


def rejoin(data_dir: Path, address: str = "") -> None:
    """`address` is that of another server, with or without the port of its API."""
    layout = Layout(data_dir)
    host = host_and_port(address)[0] if is_address(address) and not _is_ipv6(address) else address.strip("[]")
    with _stopped_server(layout, host) as record:
        others = (with_port(host, CLIENT_PORT),) if host else ()
        asyncio.run(replace_member(layout, record, SystemClock(), others))
        if layout.store.exists():  # A backup was restored here too; the next start would begin a cluster from it.
            layout.store.replace(layout.moved_store)
        if host:
            write_servers(layout.servers, remembered((with_port(host, record.port),), read_servers(layout.servers)))


def _is_ipv6(address: str) -> bool:
    return address.count(":") > 1 and not address.startswith("[")


def force_new_cluster(data_dir: Path) -> int:
    """Make this server the only member. Returns the revision from which the cluster continues."""
    layout = Layout(data_dir)
    with _stopped_server(layout) as record:
        return asyncio.run(go_on_alone(layout, record, SystemClock()))


@contextmanager
def _stopped_server(layout: Layout, other: str = "") -> Iterator[ClusterRecord]:
    """Lock the data directory, and update the record and certificates to the address that this machine has now.
    `other` is the host of another server."""
    record = require_record(layout)
    if not record.runs_etcd:
        raise CommandError(f"{layout.root} is not a server with embedded etcd, so there is nothing to repair")
    held = lock_data_dir(layout)
    try:
        if not other:  # without a quorum, no server could confirm a new interface
            record = replace(record, interface="")
        record = at_present_address(layout, record, with_port(other, record.port) if other else "")
        write_record(layout, record)
        prepare(layout, record, time.time())
        yield record
    finally:
        os.close(held)
