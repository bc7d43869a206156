"""`kajitori history`."""

from dataclasses import asdict
from pathlib import Path

import click
from click.core import ParameterSource

from kajitori.cli.help import Command
from kajitori.cli.interface import Application
from kajitori.cli.options.shared import EXISTING_FILE, data_dir_option, output_option
from kajitori.cli.output import print_json


@click.command(cls=Command, examples=("before=$(kajitori history)", 'kajitori history --since "$before" deployments'))
@data_dir_option
@click.option("--since", default="", metavar="REVISION", help="Revision (resourceVersion) to compare from.")
@click.option("--until", default="", metavar="REVISION", help="Revision to compare to. [default: the current one]")
@click.option(
    "--kubeconfig",
    type=EXISTING_FILE,
    envvar="KUBECONFIG",
    help="Kubeconfig of the cluster. [default: $KUBECONFIG, or the one in the data directory]",
)
@output_option
@click.argument("kinds", nargs=-1)
@click.pass_context
def history(
    context: click.Context,
    data_dir: Path,
    since: str,
    until: str,
    kubeconfig: Path | None,
    output: str,
    kinds: tuple[str, ...],
) -> None:
    """Show how objects changed between two revisions.

    Without --since, print the current revision. Without KINDS, compare all kinds except Leases and Events. The values
    of Secrets are redacted.
    """
    application: Application = context.obj
    source = context.get_parameter_source
    if (source("data_dir"), source("kubeconfig")) == (ParameterSource.COMMANDLINE, ParameterSource.ENVIRONMENT):
        kubeconfig = None
    if not since:
        revision = application.revision(data_dir, kubeconfig)
        if output == "json":
            print_json({"revision": revision})
        else:
            click.echo(revision)
        return
    changes = application.history(data_dir, kubeconfig, since, until, kinds)
    if output == "json":
        print_json({"changes": [asdict(change) for change in changes]})
    else:
        for change in changes:
            click.echo(change.diff, nl=False)
