"""Disk space that a server keeps for its datastore, so that a pod and a claim that fill its disk can be deleted.

The supervisor fills the reserve. `storage/sqlite_full_disk.py` and `cluster/etcd/full_disk.py` release it.
"""

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.datadir.space_limit import read_space_limit
from kajitori.kit.disk_reserve import PIECE_BYTES, DiskReserve

SQLITE_BYTES = 32 << 20
ETCD_BYTES = 128 << 20
"""Half of it is for a segment of the write-ahead log."""


def reserve_of(layout: Layout, record: ClusterRecord) -> DiskReserve:
    return DiskReserve(layout.reserve, (ETCD_BYTES if record.runs_etcd else SQLITE_BYTES) // PIECE_BYTES)


def needs_reserve(record: ClusterRecord) -> bool:
    """Whether pods share a disk with the datastore."""
    return bool(record.nodes) and (record.runs_etcd or (record.role.is_server and record.store == "sqlite"))


def fill_reserve(layout: Layout, record: ClusterRecord) -> None:
    """Take the missing space, but never so much that pods would be evicted. Raises OSError."""
    layout.reserve.mkdir(exist_ok=True)
    reserve_of(layout, record).fill(read_space_limit(layout).room_bytes(layout.root))
