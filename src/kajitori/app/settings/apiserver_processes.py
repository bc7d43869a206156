"""The options of an API server with several processes: those that are divided, and those that cannot work."""

from kajitori.cluster.datadir.flags import Flags
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.errors import CommandError

_MEMORY_MIB_MIN = 64


def memory_per_process(record: ClusterRecord) -> int:
    """A process's share of the memory budget, in bytes. Connections are spread evenly among the processes."""
    return max(record.request_memory // record.apiserver_processes, _MEMORY_MIB_MIN) << 20


def check_processes(record: ClusterRecord) -> None:
    """Raises CommandError."""
    count = record.apiserver_processes
    if count == 1:
        return
    if record.store == "memory":
        raise CommandError(
            f"--apiserver-processes {count}: processes cannot share `--store memory`; use another store, or 1"
        )
    flags = Flags(record.apiserver)
    limits = [flags.text(name) for name in ("max-requests-inflight", "max-mutating-requests-inflight")]
    if all(limit.isdecimal() for limit in limits) and (seats := sum(map(int, limits))) < count:
        raise CommandError(
            f"--apiserver-processes {count}: each process needs a seat, but --max-requests-inflight and "
            f"--max-mutating-requests-inflight allow only {seats}; raise them, or use fewer processes"
        )
