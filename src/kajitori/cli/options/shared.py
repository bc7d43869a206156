"""Options that several commands have."""

from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

import click

from kajitori.cluster.datadir.locations import default_data_dir, named_data_dir, reject_two_defaults

_Command = TypeVar("_Command", bound=Callable[..., Any])
EXISTING_FILE = click.Path(path_type=Path, exists=True, dir_okay=False)
NEW_FILE = click.Path(path_type=Path, dir_okay=False)
_CLUSTER_NAME = "kajitori.cluster_name"


def _note_name(context: click.Context, _parameter: click.Parameter, name: str | None) -> None:
    if name is not None:
        context.meta[_CLUSTER_NAME] = name


def cluster_name() -> str:
    """The value of --name, or ""."""
    return str(click.get_current_context().meta.get(_CLUSTER_NAME, ""))


def _chosen_data_dir(context: click.Context, parameter: click.Parameter, given: Path | None) -> Path:
    """Options of the parent command count too: `kajitori node --data-dir D add` means `node add --data-dir D`."""
    if not context.resilient_parsing:
        reject_two_defaults()
    if (name := context.meta.get(_CLUSTER_NAME)) is None:
        found = given or (context.parent and context.parent.params.get("data_dir")) or default_data_dir()
    else:
        found = named_data_dir(name)
        if given not in (None, found) and (found.exists() or context.command.name not in ("up", "restore")):
            raise click.UsageError(f"--name {name} means {found}, not {given}: omit --name or --data-dir", context)
    chosen: Path = parameter.type.convert(given or found, parameter, context)
    return chosen


only_data_dir_option = click.option(
    "--data-dir",
    type=click.Path(path_type=Path, file_okay=False, readable=False, resolve_path=True),
    callback=_chosen_data_dir,
    metavar="DIR",
    help="Data directory of the cluster. [default: /var/lib/kajitori for root]",
)
"""For commands in which --name has another meaning."""
NAME_HELP = "Name of the cluster. [default: $KAJITORI_NAME]"


def data_dir_option(command: _Command) -> _Command:
    """`--data-dir` and `--name`, which both arrive as `data_dir`."""
    name = click.option(
        "--name", "cluster", is_eager=True, expose_value=False, callback=_note_name, help=NAME_HELP, metavar="NAME"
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
        help="Kubeconfig. [default: $KUBECONFIG, the one in the data directory, or ~/.kube/config]",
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
