"""Renews certificates while a cluster runs.

The supervisor starts `python -m kajitori.cluster.certificates.renewal DATA_DIR` when one is due, and reads a line
from its output: a `Renewal` in JSON.

This is a separate process, because the modules for certificates would stay in the supervisor's memory for years.
"""

import asyncio
import json
import sys
import time
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from kajitori.client.kubeconfig import KubeconfigError, read_kubeconfig
from kajitori.cluster.certificates.address_change import at_present_address
from kajitori.cluster.certificates.inventory import certificates_of
from kajitori.cluster.credentials.identities import CONTROL_PLANE
from kajitori.cluster.credentials.prepare import prepare
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ETCD, ClusterRecord, read_record, require_record, write_record
from kajitori.cluster.host.processes import components_of
from kajitori.kit.clock import SystemClock
from kajitori.kit.errors import CommandError

CHECK_INTERVAL_S = 86400.0
"""The longest time between two renewals, in which somebody may have changed files."""


@dataclass(frozen=True, slots=True)
class Renewal:
    """The outcome: components that have to start again, and when the next renewal is due, in seconds since the epoch.
    While other servers cannot be asked, or after a failure that left new files, that is at the supervisor's next
    check."""

    restart: tuple[str, ...]
    due_s: float


def renew(layout: Layout, record: ClusterRecord, now_s: float) -> Renewal:
    """Renew the certificates that are due, and those that name an earlier address of this machine. Raises
    CommandError."""
    before, moved = _read_at_start(layout), _at_present_address(layout, record)
    is_done, failure = False, None
    try:
        is_done = _renew_files(layout, moved, now_s)
    except CommandError as error:
        failure = error
    after = _read_at_start(layout)
    restarting = {name for name in before.keys() | after.keys() if before.get(name) != after.get(name)}
    if failure is None and moved != record:
        # Only now: the next attempt would not notice that the machine has moved. Others may have changed the rest.
        present = read_record(layout) or moved
        present = replace(present.with_address_of(moved), second_machine_ip=moved.second_machine_ip)
        write_record(layout, present)
        if moved.role.has_joined:  # the first server's components follow the record
            restarting |= {"etcd", "apiserver", *moved.node_names}
    restart = tuple(component.name for component in components_of(moved) if component.name in restarting)
    if failure is not None and not restart:
        raise failure
    times = (found.renewal_s for found in certificates_of(layout, moved))
    # A certificate that is still due after this renewal is in no use, such as that of a component that is switched off.
    due_s = min((time_s for time_s in times if time_s and time_s > now_s), default=now_s + CHECK_INTERVAL_S)
    return Renewal(restart, due_s if is_done else now_s)


def _renew_files(layout: Layout, record: ClusterRecord, now_s: float) -> bool:
    """Returns whether that is all, or other servers could not be asked. Raises CommandError."""
    if not record.role.is_server:
        from kajitori.cluster.certificates.node_renewal import renew_node

        asyncio.run(renew_node(layout, record, SystemClock()))
    elif record.store == ETCD:
        from kajitori.cluster.certificates.ca_transfer import follow

        return follow(layout, record, lambda: prepare(layout, record, now_s))
    else:
        prepare(layout, record, now_s)
    return True


def _at_present_address(layout: Layout, record: ClusterRecord) -> ClusterRecord:
    """A running machine without a network keeps the address that it had."""
    with suppress(CommandError):
        if (moved := at_present_address(layout, record)).address:
            return moved
    return record


def _read_at_start(layout: Layout) -> dict[str, bytes]:
    """Certificates that a component reads only at its start. All others are picked up while it runs."""
    found = {}
    with suppress(KubeconfigError):
        found["controllers"] = read_kubeconfig(layout.identity(CONTROL_PLANE)).certificate_authority
    return found


def main() -> None:
    layout = Layout(Path(sys.argv[1]))
    try:
        print(json.dumps(asdict(renew(layout, require_record(layout), time.time()))))  # noqa: T201
    except CommandError as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
