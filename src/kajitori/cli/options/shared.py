"""Options that several commands have."""

from collections.abc import Callable
from functools import wraps
from pathlib import Path
from typing import Any

import click

from kajitori.cli.options.cluster_choice import Use
from kajitori.cli.options.selection import find_target, selection

EXISTING_FILE = click.Path(path_type=Path, exists=True, dir_okay=False)
NEW_FILE = click.Path(path_type=Path, dir_okay=False)


def _selecting_option[Command: Callable[..., Any]](
    flag: str, field: str, **attributes: Any
) -> Callable[[Command], Command]:
    """An option that only `find_target` reads, from this field of the `Selection`."""

    def note(_context: click.Context, _parameter: click.Parameter, value: object) -> None:
        if value is not None:
            setattr(selection(), field, value)

    key = "cluster" if field == "name" else field  # a command may have an argument `name`
    return click.option(flag, key, expose_value=False, callback=note, **attributes)


only_data_dir_option = _selecting_option(
    "--data-dir",
    "data_dir",
    type=click.Path(path_type=Path, file_okay=False, readable=False, resolve_path=True),
    metavar="DIR",
    help="Data directory of the cluster. [default: /var/lib/kajitori for root]",
)
"""For commands in which --name has another meaning."""
NAME_HELP = "Name of the cluster. [default: $KAJITORI_NAME]"


def cluster_options[Command: Callable[..., Any]](command: Command) -> Command:
    """`--data-dir` and `--name`, for a command that calls `find_target` itself, or leaves that to a subcommand."""
    return only_data_dir_option(_selecting_option("--name", "name", metavar="NAME", help=NAME_HELP)(command))


def data_dir_option(use: Use) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """`--data-dir` and `--name`. The command gets the data directory of its target as `data_dir`."""

    def decorate(command: Callable[..., None]) -> Callable[..., None]:
        @wraps(command)
        def with_data_dir(**parameters: Any) -> None:
            command(data_dir=find_target(use).data_dir, **parameters)

        return cluster_options(with_data_dir)

    return decorate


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


def kubeconfig_options[Command: Callable[..., Any]](command: Command) -> Command:
    """`--kubeconfig` and `--context`, for commands that work with any cluster."""
    kubeconfig = _selecting_option(
        "--kubeconfig", "kubeconfig", type=EXISTING_FILE, metavar="FILE", help="Kubeconfig of any cluster."
    )
    context = _selecting_option("--context", "context_name", metavar="NAME", help="Context of the kubeconfig.")
    return kubeconfig(context(command))


def user_kubeconfig_options[Command: Callable[..., Any]](command: Command) -> Command:
    """The same, and `--as`."""
    user = click.option("--as", "user", default="", metavar="USER", help="User to impersonate.")
    return kubeconfig_options(user(command))


lessons_option = click.option(
    "--lessons",
    multiple=True,
    type=click.Path(exists=True, path_type=Path),
    metavar="FILE|DIR",
    help="Add a lesson, or all lessons in a directory. Repeatable.",
)
