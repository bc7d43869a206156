"""Starts the supervisor of a prepared data directory: in the foreground, in the background, or through systemd."""

import asyncio
import os
from pathlib import Path

from kajitori.cluster.datadir.cluster_network import cluster_network
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.etcd.member import known_members
from kajitori.cluster.host.service_unit import WITHIN_SERVICE, Service
from kajitori.cluster.supervisor.background import start_in_background
from kajitori.cluster.supervisor.forking import become, can_fork, execute_command, fork_command
from kajitori.cluster.supervisor.progress import next_steps
from kajitori.kit.console import progress, warn
from kajitori.kit.errors import CommandError
from kajitori.kit.interpreter import module_command
from kajitori.kit.system.foreground import replace_process


def start(
    layout: Layout, record: ClusterRecord, *, detach: bool, wait: bool, service: bool = False, in_place: bool = False
) -> None:
    """Start the supervisor of a prepared data directory, or become it. With `service`, or if that is installed, systemd
    starts it. Raises CommandError.

    With `in_place`, the supervisor keeps this process's modules instead of importing them again. It and the components
    then end by raising SystemExit here, so no caller may have anything to clean up.
    """
    unit, within_service = Service(layout), os.environ.pop(WITHIN_SERVICE, "")
    if not within_service and (service or unit.installed):
        if service:
            unit.remember_environment()
        unit.start()
        progress(f"{unit.name} runs the cluster; kubeconfig: {layout.kubeconfig}\n{next_steps(layout, record)}")
        return
    command = module_command("kajitori.cluster.supervisor", str(layout.root))
    if wait:
        command.append("--wait")
    _halt_dropped(layout, record)
    if record.nodes:
        _prepare_network(record)
        if _containers_run(layout, record):
            command.append("--adopting")
    others = known_members(layout)[1:] if record.role.is_server and (layout.etcd.data / "member").exists() else ()
    if others:
        quorum = f"{(len(others) + 1) // 2 + 1} of {len(others) + 1} servers"
        progress(f"waiting for a quorum: {quorum} must run (the others: {', '.join(others)})")
    # The check of a scheduler configuration imports the user's plugins, whose open files a fork would lose.
    in_place = in_place and not record.scheduler_config and can_fork()
    if detach:
        launch = fork_command if in_place else execute_command
        start_in_background(command, layout, record, launch=launch, wait=wait, needs_quorum=bool(others))
        return
    command.append("--service" if within_service else "--foreground")
    if in_place:
        become(command)
    replace_process(Path(command[0]), command, os.environ)


def _halt_dropped(layout: Layout, record: ClusterRecord) -> None:
    """Stop the containers that a killed cluster left on nodes that are no longer wanted. Their data is kept."""
    if dropped := sorted(set(layout.node_folders()) - set(record.node_names)):
        from kajitori.cluster.nodes.pod_shutdown import shut_down_nodes

        shut_down_nodes(layout, record, dropped)


def _prepare_network(record: ClusterRecord) -> None:
    """Create the bridge and the network namespaces that the node processes enter."""
    from kajitori.network.errors import NetworkError
    from kajitori.network.podnet.host import find_hidden, prepare_host, read_links

    network = cluster_network(record)
    try:
        if hidden := find_hidden(asyncio.run(read_links()), network):
            warn(f"pods may not reach every machine: {hidden}")
        asyncio.run(prepare_host(network, max(record.node_numbers), record.vacant))
    except NetworkError as error:
        raise CommandError(str(error)) from error


def _containers_run(layout: Layout, record: ClusterRecord) -> bool:
    """Whether a containerd of an earlier run is still alive, which the node agents will take over."""
    from kajitori.cluster.nodes.daemons import containerd_config
    from kajitori.kit.process_identity import read_running

    return any(read_running(containerd_config(layout, name).pid_file) for name in record.node_names)
