"""Options that several commands have."""

from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

import click

from kajitori.cli.options.selection import note_name, select_cluster

_Command = TypeVar("_Command", bound=Callable[..., Any])
EXISTING_FILE = click.Path(path_type=Path, exists=True, dir_okay=False)
NEW_FILE = click.Path(path_type=Path, dir_okay=False)


only_data_dir_option = click.option(
    "--data-dir",
    type=click.Path(path_type=Path, file_okay=False, readable=False, resolve_path=True),
    callback=select_cluster,
    metavar="DIR",
    help="Data directory of the cluster. [default: /var/lib/kajitori for root]",
)
"""For commands in which --name has another meaning."""
NAME_HELP = "Name of the cluster. [default: $KAJITORI_NAME]"


def data_dir_option(command: _Command) -> _Command:
    """`--data-dir` and `--name`, which both arrive as `data_dir`."""
    name = click.option(
        "--name", "cluster", is_eager=True, expose_value=False, callback=note_name, help=NAME_HELP, metavar="NAME"
    )
    return only_data_dir_option(name(command))


output_option = click.option(
    "-o",
    "--output",
    type=click.Choice(["text", "json"]),
    default="text",
    metavar="text|json",
    help="Output format. [default: text]",
)
yes_option = click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
detach_option = click.option("-d", "--detach", is_flag=True, help="Run in the background.")
wait_option = click.option("--wait", is_flag=True, help="Wait until all nodes and components are ready.")
from_option = click.option(
    "--from", "source", metavar="CONTEXT|FILE", help="Copy a cluster or a dump onto simulated nodes."
)


def user_kubeconfig_options(command: Callable[..., None]) -> Callable[..., None]:
    """`--kubeconfig`, `--context` and `--as`, for commands that work with any cluster."""
    kubeconfig = click.option(
        "--kubeconfig",
        type=EXISTING_FILE,
        metavar="FILE",
        help="Kubeconfig. [default: the named cluster's, $KUBECONFIG, the default cluster's, or ~/.kube/config]",
    )
    context = click.option("--context", "context_name", default="", metavar="NAME", help="Context of the kubeconfig.")
    user = click.option("--as", "user", default="", metavar="USER", help="User to impersonate.")
    return kubeconfig(context(user(command)))


lessons_option = click.option(
    "--lessons",
    multiple=True,
    type=click.Path(exists=True, path_type=Path),
    metavar="FILE|DIR",
    help="Add a lesson, or all lessons in a directory. Repeatable.",
)
