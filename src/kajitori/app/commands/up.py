"""`kajitori up` checks the host, prepares certificates, and becomes the supervisor, or starts one and watches it."""

import asyncio
import json
import os
import sys
import time
from dataclasses import replace
from pathlib import Path

import click

from kajitori.app.commands.down import stop_supervisor
from kajitori.app.etcd.member import known_members, member_address, member_name, peer_url, permit_birth, program
from kajitori.app.host.doctor import refuse_missing
from kajitori.app.host.processes import end_orphans
from kajitori.app.host.service_unit import WITHIN_SERVICE, Service
from kajitori.app.settings.secure_defaults import kubelet_settings_file, making_room, placed, secured, still_readable
from kajitori.app.state import data_dir
from kajitori.app.state.cluster_network import cluster_network, refuse_missing_family, refuse_wrong_network
from kajitori.app.state.failure import about_file
from kajitori.app.state.layout import Layout
from kajitori.app.state.locks import is_running, refuse_taken_host
from kajitori.app.state.record import ETCD, ClusterRecord, read_record, require_record, write_record
from kajitori.app.supervisor.background import start_in_background
from kajitori.app.wiring.ports import claims, refuse_taken_ports
from kajitori.app.wiring.prepare import prepare
from kajitori.cli.interface import CommandError, UpOptions
from kajitori.cli.option_table import renewed

STORES = ("sqlite", "memory", ETCD)


def up(options: UpOptions) -> None:
    layout = Layout(options.data_dir)
    if options.service is not None:
        _change_service(layout, wanted=options.service)
    before = _record_of_before(layout)
    if before is not None and before.joined_as:
        refuse_options_of_servers(options, before)
    record = record_of(options, before or ClusterRecord())
    if record.joined_as:
        from kajitori.app.certificates.machine_identity import at_present_address

        record = at_present_address(layout, record)
    if before is not None and is_running(layout) and record.node_numbers != before.node_numbers:
        from kajitori.app.commands.nodes import change_nodes

        change_nodes(layout, before, record)
        return
    refuse_bad_settings(layout, record)
    refuse_what_cannot_work(layout, record)
    if record.has_switch:
        from kajitori.app.host.clock_skew import skewed_clocks
        from kajitori.app.wiring.version_skew import refuse_skew
        from kajitori.kit.clock import SystemClock

        refuse_skew(layout, record)
        for server, skew in asyncio.run(skewed_clocks(layout, SystemClock())).items():
            click.echo(f"warning: server {server}: its {skew}", err=True)
    record = still_readable(layout, before or record, record)
    data_dir.make(layout, with_runtime=bool(record.nodes))
    try:
        if (before is None) if options.secure_defaults is None else options.secure_defaults:
            record = secured(layout, record)
        if record.store == ETCD and before is None:
            permit_birth(layout, {member_name(record): peer_url(member_address(record))}, joins=False)
        # The record is written first, so that `down --purge` recognises an `up` that failed after this point. A move
        # writes it when it is complete.
        if before is None or before.store == record.store:
            write_record(layout, record)
        prepare(layout, record, time.time())
        if ETCD in (record.store, before.store if before else ""):
            from kajitori.app.etcd.move import keep_store

            keep_store(layout, before, record)
        layout.logs.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise CommandError(about_file(error, layout.root)) from error
    start(layout, record, detach=options.detach, wait=options.wait, service=bool(options.service))


def refuse_bad_settings(layout: Layout, record: ClusterRecord) -> None:
    """Raises CommandError for a mistake in the options or in the files that they name."""
    before = _record_of_before(layout) or ClusterRecord()
    if record.scheduler_config:
        from kajitori.app.settings.scheduler import check_configuration

        check_configuration(Path(record.scheduler_config), in_use=before.scheduler_config == record.scheduler_config)
    if record.kubelet_config and record.nodes:
        _check_kubelet_config(layout, record, in_use=before.kubelet_config == record.kubelet_config)
    if record.apiserver:
        from kajitori.app.settings.apiserver import read_settings

        read_settings(placed(layout, record.apiserver))
    if record.controllers:
        from kajitori.app.settings.controllers import read_settings as read_controllers_settings

        read_controllers_settings(record.controllers, cluster_network(record).pod_cidrs)
    if record.proxy:
        from kajitori.app.settings.proxy import read_settings as read_proxy_settings

        read_proxy_settings(record.proxy)


def _change_service(layout: Layout, *, wanted: bool) -> None:
    """End the supervisor of a running cluster that is to have another one; its containers go on meanwhile."""
    service = Service(layout)
    if wanted == service.installed:
        return
    if wanted:
        service.refuse_impossible()
    else:
        service.remove()
    if is_running(layout):
        stop_supervisor(layout, require_record(layout))


def start(layout: Layout, record: ClusterRecord, *, detach: bool, wait: bool, service: bool = False) -> None:
    """Start the supervisor of a prepared data directory, or become it. With `service`, or if that is installed, systemd
    starts it. Raises CommandError."""
    unit, within_service = Service(layout), os.environ.pop(WITHIN_SERVICE, "")
    if not within_service and (service or unit.installed):
        if service:
            unit.remember_environment()
        unit.start()
        click.echo(f"{unit.name} runs the cluster; kubeconfig: {layout.kubeconfig}", err=True)
        return
    command = [sys.executable, "-m", "kajitori.app.supervisor", str(layout.root)]
    if wait:
        command.append("--wait")
    _halt_dropped(layout, record)
    if record.nodes:
        _prepare_network(record)
        if _containers_run(layout, record):
            command.append("--adopting")
    others = known_members(layout)[1:] if record.control_plane and (layout.etcd.data / "member").exists() else ()
    if others:
        quorum = f"{(len(others) + 1) // 2 + 1} of {len(others) + 1} servers"
        click.echo(f"waiting for a quorum: {quorum} must run (the others: {', '.join(others)})", err=True)
    if detach:
        start_in_background(command, layout, record, wait=wait, needs_quorum=bool(others))
    else:
        os.execv(command[0], [*command, "--service" if within_service else "--foreground"])


def _check_kubelet_config(layout: Layout, record: ClusterRecord, *, in_use: bool) -> None:
    """Refuse mistakes before anything runs, and report settings that have no effect."""
    from kajitori.app.nodes.configurations import kubelet_config
    from kajitori.app.settings.kubelet import read_settings, refuse_impossible
    from kajitori.kubelet.node.machine import read_machine

    file = kubelet_settings_file(layout, record)
    settings = read_settings(file, in_use=in_use)
    refuse_impossible(file, settings, read_machine(Path("/")), kubelet_config(layout, record, record.node_names[0]))
    if warning := settings.warning(file):
        click.echo(f"warning: {warning}", err=True)


def _record_of_before(layout: Layout) -> ClusterRecord | None:
    """The existing record. None without one, or if it is broken, which `refuse_what_cannot_work` reports."""
    try:
        return read_record(layout)
    except CommandError:
        return None


def record_of(options: UpOptions, before: ClusterRecord) -> ClusterRecord:
    """The record with the options given now; all others keep their remembered values."""
    if options.store and options.store not in STORES and not options.store.startswith("etcd://"):
        raise CommandError(f"--store {options.store}: unknown; choose {', '.join(STORES)} or etcd://HOST:PORT,...")
    given = {name: value for name in _SIMPLE if (value := getattr(options, name)) is not None}
    if options.simulated_nodes is not None:
        given |= _simulated(options.simulated_nodes)
    if options.disable is not None:
        given["disable"] = tuple(sorted(options.disable))
    if options.tls_san:
        given["tls_san"] = tuple(filter(None, options.tls_san))
    after = replace(
        before,
        **given,
        apiserver=renewed(making_room(before.apiserver, options.apiserver), options.apiserver),
        controllers=renewed(before.controllers, options.controllers),
        proxy=renewed(before.proxy, options.proxy),
    )
    return after if options.nodes is None else after.with_nodes(options.nodes)


def _simulated(nodes: int | Path) -> dict[str, int | str]:
    """The record keeps the groups themselves, so that the cluster starts again without the file."""
    if isinstance(nodes, int):
        return {"simulated_nodes": nodes, "node_groups": ""}
    from kajitori.configuration.section import BadConfiguration
    from kajitori.sim.groups import checked_nodes, shapes_of

    try:
        groups = checked_nodes(nodes)
    except BadConfiguration as error:
        raise CommandError(str(error)) from error
    return {"simulated_nodes": len(shapes_of(groups)), "node_groups": json.dumps(groups)}


_SIMPLE = (
    *("port", "http_port", "https_port", "store"),
    *("node_network", "tunnel", "scheduler_config", "kubelet_config"),
)
"""Options that have the same names in the record."""


def refuse_options_of_servers(options: UpOptions, record: ClusterRecord) -> None:
    """Raises CommandError for options that a joined machine has no use for."""
    given = [name for name in _OF_SERVERS if getattr(options, name) not in (None, (), False)]
    if given and not record.control_plane:
        names = ", ".join(f"--{name.replace('_', '-')}" for name in given)
        raise CommandError(
            f"{names}: this machine is the node {record.joined_as} of a cluster, whose servers take this option"
        )


_OF_SERVERS = (
    *("port", "nodes", "simulated_nodes", "store", "node_network", "tls_san", "scheduler_config"),
    *("apiserver", "controllers", "secure_defaults"),
)


def refuse_what_cannot_work(layout: Layout, record: ClusterRecord) -> None:
    """Raises CommandError when this machine, its data directory or its ports do not allow such a cluster."""
    if is_running(layout):
        raise CommandError(
            f"the cluster in {layout.root} is already running: see `kajitori status`, or stop it with `kajitori down`"
        )
    data_dir.refuse_foreign(layout)
    before = read_record(layout)
    if before and before.store != record.store and not {before.store, record.store} <= {"sqlite", ETCD}:
        raise CommandError(
            f"the cluster in {layout.root} keeps its objects in {before.store}, not in {record.store}: "
            f"give `--store {before.store}`, or another --data-dir"
        )
    if record.nodes:
        refuse_wrong_network(before if data_dir.has_run(layout) else None, record)
    refuse_unfit_host(layout, record)
    if record.nodes:
        refuse_taken_host()
    if before:
        end_orphans(layout)
    refuse_taken_ports(claims(record, ingress=not _ingress_runs(layout, record)))


def refuse_unfit_host(layout: Layout, record: ClusterRecord) -> None:
    """The checks of this machine that are also valid while the cluster runs. Raises CommandError."""
    if full := data_dir.full_disk(layout):
        raise CommandError(f"the disk is {full}, or choose another place with --data-dir")
    if record.nodes:
        refuse_missing_family(record)
        if os.geteuid() != 0:
            raise CommandError(
                "real nodes need root (containers, network namespaces, nftables): "
                "run `sudo kajitori up`, or the control plane alone with `kajitori up --nodes 0`"
            )
        refuse_missing(layout.root)
        data_dir.refuse_unmountable(layout)
    if record.store == ETCD and record.control_plane:
        program()


def _halt_dropped(layout: Layout, record: ClusterRecord) -> None:
    """Stop the containers that a killed cluster left on nodes that are no longer wanted. Their data is kept."""
    if dropped := sorted(set(layout.node_folders()) - set(record.node_names)):
        from kajitori.app.nodes.teardown import stop_node

        async def stop() -> None:
            await asyncio.gather(*(stop_node(layout, record, name, purge=False) for name in dropped))

        asyncio.run(stop())


def _prepare_network(record: ClusterRecord) -> None:
    """Create the bridge and the network namespaces that the node processes enter."""
    from kajitori.network.errors import NetworkError
    from kajitori.network.podnet.host import find_hidden, prepare_host, read_links

    network = cluster_network(record)
    try:
        if hidden := find_hidden(asyncio.run(read_links()), network):
            click.echo(f"pods may not reach every machine: {hidden}", err=True)
        asyncio.run(prepare_host(network, max(record.node_numbers), record.vacant))
    except NetworkError as error:
        raise CommandError(str(error)) from error


def _containers_run(layout: Layout, record: ClusterRecord) -> bool:
    """Whether a containerd of an earlier run is still alive, which the node agents will take over."""
    from kajitori.app.nodes.configurations import containerd_config
    from kajitori.kit.process_identity import read_running

    return any(read_running(containerd_config(layout, name).pid_file) for name in record.node_names)


def _ingress_runs(layout: Layout, record: ClusterRecord) -> bool:
    """Whether the Ingress of an earlier run is still serving: then its ports are in use by ourselves."""
    if not record.nodes:
        return False
    from kajitori.app.nodes.configurations import envoy
    from kajitori.kit.clock import SystemClock

    return envoy(layout, record, record.node_names[0], SystemClock()).running
