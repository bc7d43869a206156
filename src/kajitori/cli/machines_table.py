"""Prints the machines of a cluster, for `status` and `rolling`."""

import time
from collections.abc import Sequence

import click

from kajitori.cli.output import print_table
from kajitori.cluster.reports import DisagreementStatus, MachineStatus

_HEADER = ("MACHINE", "STATE", "ROLE", "ADDRESS", "VERSION", "ETCD", "DISK FREE", "CERTIFICATES", "LAST BACKUP")


def print_machines(machines: Sequence[MachineStatus], disagreements: Sequence[DisagreementStatus]) -> None:
    print_table([_HEADER, *map(_row, machines)])
    lines = [f"{each.name}: {problem}" for each in machines for problem in each.problems]
    lines += [f"disagreement: {each.message}: {each.remedy}" for each in disagreements]
    if lines:
        click.echo("\n".join(("", *lines)))


def _row(machine: MachineStatus) -> tuple[str, ...]:
    address = machine.address + (", virtual IP" if machine.holds_virtual_ip else "")
    disk = "" if machine.disk_free_percent is None else f"{machine.disk_free_percent}%+"
    certificates = _format("until %Y-%m-%d", machine.certificates_expire)
    backup = _format("%Y-%m-%d %H:%M", machine.backup_time)
    cells = (
        machine.name,
        machine.state,
        machine.role,
        address,
        machine.version,
        machine.etcd,
        disk,
        certificates,
        backup,
    )
    return tuple(cell or "-" for cell in cells)


def _format(pattern: str, time_s: float | None) -> str:
    return time.strftime(pattern, time.localtime(time_s)) if time_s else ""
