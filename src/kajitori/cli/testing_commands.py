"""Commands for tests: a cluster for one command, and what changed between two moments of a cluster."""

import sys
from collections.abc import Callable
from pathlib import Path

import click

from kajitori.cli.interface import Application
from kajitori.cli.number_or_file import NumberOrFile


def add_testing_commands(cli: click.Group, application: Application, data_dir: Callable[[], Path]) -> None:
    """`data_dir` returns the place of this user's cluster."""

    @cli.command("test", context_settings={"ignore_unknown_options": True})
    @click.option(
        "--nodes",
        type=NumberOrFile(1000),
        metavar="N|FILE",
        default=1,
        show_default=True,
        help="Number of simulated nodes, or a YAML file with node groups.",
    )
    @click.option(
        "--apiserver-arg",
        multiple=True,
        metavar="NAME=VALUE",
        help="An option of the API server, such as enable-admission-plugins=NAME. Can be repeated.",
    )
    @click.argument("command", nargs=-1, required=True, type=click.UNPROCESSED)
    def test(nodes: int | Path, apiserver_arg: tuple[str, ...], command: tuple[str, ...]) -> None:
        """Run COMMAND with a new cluster in KUBECONFIG, and remove the cluster afterwards.

        The cluster is in memory and has controllers, a scheduler and simulated nodes. It needs no root. The exit code
        is that of COMMAND.
        """
        sys.exit(application.test(command, nodes, apiserver_arg))

    @cli.command("envtest")
    def envtest() -> None:
        """Print a folder for KUBEBUILDER_ASSETS, with programs for controller-runtime's envtest.

        KUBEBUILDER_ASSETS=$(kajitori envtest) go test ./...
        """
        click.echo(application.envtest())

    @cli.command("history")
    @click.option("--since", default="", metavar="REVISION", help="Print the newest one if it is missing.")
    @click.option("--until", default="", metavar="REVISION", help="A later one. [default: now]")
    @click.option(
        "--kubeconfig",
        type=click.Path(path_type=Path, exists=True, dir_okay=False),
        envvar="KUBECONFIG",
        help="The cluster to ask. [default: KUBECONFIG, or the one in the data directory]",
    )
    @click.argument("kinds", nargs=-1)
    def history(since: str, until: str, kubeconfig: Path | None, kinds: tuple[str, ...]) -> None:
        """Show which objects were created, changed or deleted between two revisions, as differences.

        Without KINDS, all kinds but Leases and Events are compared. The values of Secrets are redacted.
        """
        for text in application.history(data_dir(), kubeconfig, since, until, kinds):
            click.echo(text, nl=False)
