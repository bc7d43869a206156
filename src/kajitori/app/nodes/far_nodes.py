"""Removes nodes of other machines: a living machine stops by itself, one that never comes back is only forgotten."""

import click

from kajitori.api.core import NODE
from kajitori.api.errors import NotFound
from kajitori.api.machines import AGREED, ASKED, MACHINE_IP, REMOVED
from kajitori.api.meta import Object, annotations_of, condition_is, name_of
from kajitori.app.etcd.member_removal import forget
from kajitori.app.nodes.deregistration import forget_server, let_go
from kajitori.app.nodes.drain import drain_node
from kajitori.app.state.layout import Layout
from kajitori.app.state.record import ClusterRecord
from kajitori.app.wiring.administrator import ask
from kajitori.cli.interface import CommandError
from kajitori.client.interface import Client
from kajitori.kit.clock import Clock, SystemClock
from kajitori.sim.node import NAME_PREFIX

ANSWER_LIMIT_S, LOOK_S = 15.0, 0.2


def remove_far_node(layout: Layout, record: ClusterRecord, name: str, *, force: bool) -> None:
    """Remove a node that is not of this machine. Raises CommandError."""
    if not record.control_plane:
        raise CommandError("this machine is no server of its cluster: run this on one that is")
    if name.startswith(NAME_PREFIX):
        raise CommandError(f"{name} is simulated: change the number of such nodes with `kajitori up --simulated-nodes`")
    try:
        node = ask(layout, lambda client: client.get(NODE, name))
    except NotFound as error:
        if forget(layout, record, name, force=force):
            return
        nodes = ask(layout, lambda client: client.list(NODE)).items
        raise CommandError(f"there is no node {name}: there are {', '.join(map(name_of, nodes)) or 'none'}") from error
    is_alive = condition_is(node, "Ready")
    if is_alive and not force:
        is_alive = drain_node(layout, name)
    was_server = forget(layout, record, name, force=force)
    leaves = is_alive and MACHINE_IP in annotations_of(node)
    if leaves:
        click.echo(f"asking the machine of {name} to stop (up to {ANSWER_LIMIT_S:.0f} s)", err=True)
    agreed = leaves and ask(layout, lambda client: dismissed(client, name, SystemClock()))
    ask(layout, lambda client: let_go(client, name))
    if not agreed and (was_server or not is_alive):
        ask(layout, lambda client: forget_server(client, node))
    click.echo(f"{name} removed", err=True)
    if MACHINE_IP not in annotations_of(node):
        click.echo("its agent is another kubelet: end that on its machine, or it is a node again", err=True)
    elif not agreed:
        click.echo(
            "its machine did not answer: should it come back, run `kajitori down --purge` there, or it is a node again",
            err=True,
        )


async def dismissed(client: Client, name: str, clock: Clock) -> bool:
    """Ask the machine of a node to leave; returns whether it has agreed in time."""
    node: Object = await client.patch(NODE, name, {"metadata": {"annotations": {REMOVED: ASKED}}})
    until_s = clock.monotonic() + ANSWER_LIMIT_S
    while annotations_of(node).get(REMOVED) != AGREED:
        if clock.monotonic() >= until_s:
            return False
        await clock.sleep(LOOK_S)
        node = await client.get(NODE, name)
    return True
