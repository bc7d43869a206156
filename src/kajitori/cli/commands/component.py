"""`kajitori component`."""

from pathlib import Path

import click

from kajitori.app.commands.entering import enter_sandbox
from kajitori.cli.help import Group
from kajitori.cli.options.cluster_choice import Use
from kajitori.cli.options.shared import data_dir_option
from kajitori.kit.console import progress

_OF_NODE = ("kubelet", "node")
_COMPONENT = click.Choice(("apiserver", "etcd", "scheduler", "controller-manager", *_OF_NODE))


@click.group(
    cls=Group,
    examples=(
        "kajitori component stop apiserver",
        "kajitori component stop node node-2",
        "kajitori component start kubelet node-2",
    ),
)
def component() -> None:
    """Stop or start a component of the control plane, a kubelet or a whole node.

    `kajitori restart` and `kajitori up --detach` start the components of this machine again.
    """


@component.command()
@data_dir_option(Use.CHANGES)
@click.argument("which", type=_COMPONENT, metavar="COMPONENT")
@click.argument("node", default="")
def stop(data_dir: Path, which: str, node: str) -> None:
    """Stop a component on this machine.

    COMPONENT is apiserver, etcd, scheduler or controller-manager; or kubelet or node, each with its NODE. Containers
    keep running, except on a stopped node, where they end as in a power failure. A node without its kubelet becomes
    NotReady, and its pods are evicted five minutes later.
    """
    _set_stopped(data_dir, which, node, is_stopped=True)


@component.command()
@data_dir_option(Use.CHANGES)
@click.argument("which", type=_COMPONENT, metavar="COMPONENT")
@click.argument("node", default="")
def start(data_dir: Path, which: str, node: str) -> None:
    """Start a stopped component.

    COMPONENT is apiserver, etcd, scheduler or controller-manager; or kubelet or node, each with its NODE.
    """
    _set_stopped(data_dir, which, node, is_stopped=False)


def _set_stopped(data_dir: Path, name: str, node: str, *, is_stopped: bool) -> None:
    if (name in _OF_NODE) != bool(node):
        raise click.UsageError(f"the {name} takes no NODE" if node else "name the NODE: see `kajitori node list`")
    enter_sandbox(data_dir)
    from kajitori.app.commands.component import set_stopped

    set_stopped(data_dir, name, node, is_stopped=is_stopped)
    title = f"kubelet of {node}" if name == "kubelet" else f"{name} {node}".strip()
    progress(f"{title} {'stopped' if is_stopped else 'started'}")
