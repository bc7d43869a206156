"""`kajitori store`, which recovers the embedded etcd."""

from pathlib import Path

import click

from kajitori.app.commands.entering import enter_sandbox
from kajitori.cli.help import Group
from kajitori.cli.options.cluster_choice import Use
from kajitori.cli.options.shared import data_dir_option, yes_option
from kajitori.cluster.host.linux_features import require_linux
from kajitori.kit.console import ask, progress

_START = "start it with `kajitori up --detach --wait`"


@click.group(
    cls=Group,
    examples=(
        "sudo kajitori store force-new-cluster      # on the surviving server",
        "sudo kajitori store rejoin 192.168.1.10    # on each other server",
    ),
)
def store() -> None:
    """Recover the embedded etcd after losing a member or quorum.

    Stop this server with `kajitori down` first. If quorum is lost, or most servers have new addresses, run
    `store force-new-cluster` on one server and start it. Then run `store rejoin` with its address on the others.
    """


@store.command()
@data_dir_option(Use.DELETES)
@click.argument("address", default="")
def rejoin(data_dir: Path, address: str) -> None:
    """Discard this server's etcd data and resync it from the other servers.

    Use it after `restore` or `store force-new-cluster` on another server, for an empty, corrupt or outdated disk, and
    for a removed server. ADDRESS names a running server, if the known addresses have changed. Volumes are kept.
    """
    require_linux("the embedded etcd")
    enter_sandbox(data_dir, start=True)
    from kajitori.app.commands.store_repair import rejoin as run_rejoin

    run_rejoin(data_dir, address)
    progress(f"this server will resync its data from the other servers: {_START}")


@store.command("force-new-cluster")
@data_dir_option(Use.DELETES)
@yes_option
def force_new_cluster(data_dir: Path, yes: bool) -> None:
    """Make this server the only etcd member, after quorum is permanently lost.

    The cluster continues with this server's data, so writes that it had not received are lost. The other servers must
    be stopped. Those that return need `kajitori store rejoin`.
    """
    if not yes:
        ask("Are the other servers down, and do you want to continue without them?")
    require_linux("the embedded etcd")
    enter_sandbox(data_dir, start=True)
    from kajitori.app.commands.store_repair import force_new_cluster as run_force_new_cluster

    revision = run_force_new_cluster(data_dir)
    progress(f"this server is now the only etcd member, at revision {revision}: {_START}")
