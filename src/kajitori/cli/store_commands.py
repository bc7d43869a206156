"""The commands for servers that share an etcd, when one of them or most of them are lost."""

from pathlib import Path

import click

from kajitori.cli.interface import Application
from kajitori.cli.shared_options import data_dir_option, yes_option


def add_store_commands(cli: click.Group, application: Application) -> None:
    @cli.group()
    def store() -> None:
        """Repair this server's part of the cluster's etcd, while `kajitori down` has stopped it.

        If most servers are lost or have new addresses, run `store alone` on one and start it, then run `store rejoin`
        with its address on each other server.
        """

    @store.command()
    @data_dir_option
    @click.argument("address", default="")
    def rejoin(data_dir: Path, address: str) -> None:
        """Discard this server's etcd data and copy it from the other servers. Volumes are kept.

        Use it after `restore` or `store alone` on another server, for an empty, damaged or outdated disk, and for a
        server that was removed. ADDRESS is that of a running server, if the known addresses have changed.
        """
        application.store_rejoin(data_dir, address)

    @store.command()
    @data_dir_option
    @yes_option
    def alone(data_dir: Path, yes: bool) -> None:
        """Go on with this server alone, when most servers are lost for good.

        The cluster continues with the data of this server. Writes that it had not received yet are lost. The other
        servers must not run meanwhile; those that come back take part again with `kajitori store rejoin`.
        """
        if not yes:
            click.confirm("Are the other servers down, and do you want to go on without them?", abort=True, err=True)
        application.store_alone(data_dir)
