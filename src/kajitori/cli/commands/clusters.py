"""`kajitori list`."""

from dataclasses import asdict

import click

from kajitori.cli.help import Command
from kajitori.cli.options.shared import output_option
from kajitori.cli.output import print_json, print_table
from kajitori.kit.addresses import with_port
from kajitori.kit.console import progress


@click.command(cls=Command, examples=("kajitori list", "kajitori list -o json"))
@output_option
def list(output: str) -> None:
    """List your clusters on this machine, and their forwarded ports."""
    from kajitori.app.commands.cluster_list import list_clusters

    found = list_clusters()
    if output == "json":
        print_json({"clusters": [asdict(each) for each in found]})
        return
    if not found:
        progress("there are no clusters: start one with `kajitori up`")
        return
    rows = ((each.name or "-", each.status, str(each.nodes), each.server or "-", each.data_dir) for each in found)
    print_table([("NAME", "STATUS", "NODES", "API-SERVER", "DATA-DIR"), *rows])
    ports = [
        (each.name or each.data_dir, f"{with_port(port.address, port.host_port)}/{port.protocol}", port.name)
        for each in found
        for port in each.ports
    ]
    if ports:
        click.echo()
        print_table([("CLUSTER", "ADDRESS", "FORWARDED-TO"), *ports])
