"""Gives a process its identity in a leader election, and tells whether a lease's holder is its dead predecessor.

A seat is a lock file for one lease in one data directory on one machine. The identity of the process that holds the
lock begins with the seat's name. The kernel releases the lock only when that process ends or leaves the election, so
whoever holds it knows that no other identity with this beginning still acts. Identities stay unique: if two seats ever
had the same name, their processes would still not share a lease.
"""

import hashlib
import os
import socket
import uuid
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass

from kajitori.cluster.datadir.addresses import outside_addresses
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import read_record
from kajitori.kit.system.locks import lock, open_lock_file
from kajitori.kubelet.node.machine import machine_id


@dataclass(frozen=True, slots=True)
class Candidacy:
    identity: str
    seat: str = ""
    """The beginning that the identity shares with those of its predecessors; empty without a seat."""

    def succeeds(self, holder: str) -> bool:
        """Whether the holder of the lease has had this seat before, and so no longer acts."""
        return bool(self.seat) and holder.startswith(self.seat)


@contextmanager
def stand_for_election(layout: Layout | None, lease: str) -> Iterator[Candidacy]:
    """Hold the data directory's seat for a lease, if it is free. `layout` is None for another cluster's lease."""
    host, seat = socket.gethostname(), ""
    with ExitStack() as held:
        if layout is not None:
            # Without a seat, the process waits for a lease to expire, as in upstream.
            with suppress(OSError):
                seat = f"{host}_{_take_seat(layout, lease, held)}-"
        yield Candidacy(f"{seat or f'{host}_'}{uuid.uuid4()}", seat)


def _take_seat(layout: Layout, lease: str, held: ExitStack) -> str:
    """Lock the seat until `held` is closed, and return its name. Raises OSError."""
    path = layout.lease_lock(_digest(lease))
    path.parent.mkdir(exist_ok=True)
    descriptor = open_lock_file(path)
    held.callback(os.close, descriptor)
    lock(descriptor, wait=False)
    record = read_record(layout)
    # A clone of a machine has the same files, and perhaps the same name, but another address.
    addresses = [record.address] if record and record.address else sorted(outside_addresses())
    return _digest(repr((machine_id(), addresses, str(path.resolve()), os.fstat(descriptor).st_ino)))


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:16]
