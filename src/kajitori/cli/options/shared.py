"""Options that several commands have."""

import os
from collections.abc import Callable
from pathlib import Path

import click

EXISTING_FILE = click.Path(path_type=Path, exists=True, dir_okay=False)
NEW_FILE = click.Path(path_type=Path, dir_okay=False)


def default_data_dir() -> Path:
    """`/var/lib/kajitori` for root, the XDG state directory for other users; KAJITORI_DATA_DIR takes precedence."""
    if configured := os.environ.get("KAJITORI_DATA_DIR"):
        return Path(configured)
    if os.geteuid() == 0:
        return Path("/var/lib/kajitori")
    state = os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state"
    return Path(state) / "kajitori"


def _inherited_data_dir() -> Path:
    """The parent command's value: `kajitori node --data-dir D add` means `kajitori node add --data-dir D`."""
    parent = click.get_current_context().parent
    return (parent and parent.params.get("data_dir")) or default_data_dir()


data_dir_option = click.option(
    "--data-dir",
    type=click.Path(path_type=Path, file_okay=False, readable=False, resolve_path=True),
    default=_inherited_data_dir,
    metavar="DIR",
    help="Data directory of the cluster. [default: /var/lib/kajitori for root]",
)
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
