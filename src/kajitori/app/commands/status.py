"""`kajitori status` shows what runs, where, since when, and whether it is healthy."""

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from kajitori.api.errors import StatusError
from kajitori.api.kinds import core
from kajitori.api.meta import Object, condition_is, name_of
from kajitori.api.objects.components import APISERVER, OF_NODE, stopped_on
from kajitori.api.objects.node_problems import describe_problems
from kajitori.app.commands.machines import disagreements_of, machine_status, read_rolling_status, survey_machines
from kajitori.app.commands.volume_place import check_volumes
from kajitori.app.settings.features import features_of
from kajitori.app.wiring.audit_status import read_audit_problems
from kajitori.client.http import DirectClient
from kajitori.client.interface import Disconnected
from kajitori.client.kubeconfig import KubeconfigError, read_kubeconfig
from kajitori.cluster.backup.coverage import read_claim_backups
from kajitori.cluster.backup.health import backup_status
from kajitori.cluster.credentials.administrator import ask
from kajitori.cluster.datadir.addresses import local_addresses
from kajitori.cluster.datadir.backups import can_back_up
from kajitori.cluster.datadir.claim_guard import describe_waits, select_lost
from kajitori.cluster.datadir.data_dir import full_disk
from kajitori.cluster.datadir.datastore_check import reject_lost_state
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import is_running
from kajitori.cluster.datadir.record import SWITCH_PORT, ClusterRecord, require_record, require_server
from kajitori.cluster.datadir.volume_copies import reject_fault
from kajitori.cluster.datadir.volume_inventory import describe_elsewhere, list_titles, take_inventory
from kajitori.cluster.host.clock_skew import skewed_clocks
from kajitori.cluster.host.processes import NOTIFIER, components_of, is_component, read_state, workers_of
from kajitori.cluster.host.stopped import Stoppable, stopped_components
from kajitori.cluster.reports import ClusterStatus, ComponentStatus
from kajitori.kit.clock import Clock, SystemClock
from kajitori.kit.errors import CommandError
from kajitori.kit.system.processes import cpu_time_s
from kajitori.notifications.state import read_errors

RESPONSE_LIMIT_S = 5.0
WAITS_SHOWN = 20
_WINDOWS = ((0.1, 0.5), (1.0, 0.85))
"""Seconds, and the share of a core that a process must use in them. The first spares an idle cluster the second."""


def cluster_status(data_dir: Path, *, needs_server: bool = False) -> ClusterStatus:
    """Only a server knows the other machines. Raises CommandError."""
    layout = Layout(data_dir)
    record = require_server(layout) if needs_server else require_record(layout)
    running = is_running(layout)
    names = [component.name for component in components_of(record)]
    if workers := workers_of(record):
        after = names.index("apiserver") + 1
        names[after:after] = workers
    has_notifier = running and read_state(layout, NOTIFIER) is not None
    if has_notifier:
        names.append(NOTIFIER)
    components = [_component_status(layout, name) for name in names]
    working = [each for each in components if each.running and not each.stall]
    serving = {each.name: each.pid for each in working if each.name in (workers or ["apiserver"])}
    saturated = asyncio.run(find_saturated(serving, SystemClock())) if serving else []
    is_serving = running and not Stoppable(APISERVER, APISERVER).is_stopped(layout)
    api, listed = asyncio.run(_list_nodes(layout)) if is_serving else ("stopped", [])
    nodes = _node_states(listed)
    unregistered = [name for name in record.node_names if api == "ok" and name not in nodes]
    for name in record.node_names:
        nodes.setdefault(name, "unknown")
    members = {}
    if running and record.runs_etcd:
        from kajitori.cluster.etcd.health import read_members

        members = read_members(layout)
    server = f"127.0.0.1:{record.port if record.role.is_server else SWITCH_PORT}"
    clocks = asyncio.run(skewed_clocks(layout, SystemClock(), server)) if running and record.has_switch else {}
    disk = full_disk(layout) or full_disk(Layout(layout.volumes.resolve())) or "ok"
    features = features_of((), record)
    status = ClusterStatus(
        str(layout.root),
        running,
        f"https://{server}",
        api,
        components,
        nodes,
        disk,
        members,
        clocks,
        record.http_port,
        record.https_port,
        features.release,
        {name: name in features.enabled_gates() for name in sorted(features.switched)},
        backup=backup_status(layout, record, time.time(), is_running=running) if can_back_up(record) else None,
        data=(_describe_wrong_etcd(layout, record) if running and api != "ok" else None)
        or _data_status(layout, record),
        address="" if layout.sandbox.root.is_dir() else record.address,
        virtual_ip=record.virtual_ip,
        holds_virtual_ip=bool(record.virtual_ip) and any(each.ip == record.virtual_ip for each in local_addresses()),
        claims=read_claim_backups(layout, record) if api == "ok" and record.nodes and record.role.is_server else [],
        saturation=describe_saturation(saturated, record),
        stopped=_stopped(layout, record, nodes) if running else [],
        machine=record.name_of(1) if record.nodes else "",
        unregistered=unregistered,
        audit=asyncio.run(read_audit_problems(layout, record, RESPONSE_LIMIT_S)) if serving else [],
        notifications=_read_failing_destinations(layout) if has_notifier and api == "ok" else {},
        node_problems={name_of(node): problems for node in listed if (problems := describe_problems(node))},
    )
    return _with_machines(status, layout) if running and record.role.is_server and record.nodes else status


def _with_machines(status: ClusterStatus, layout: Layout) -> ClusterStatus:
    survey = survey_machines(layout) if status.api == "ok" else None
    if survey is not None:
        with suppress(CommandError, TimeoutError):
            rolling = read_rolling_status(layout)
            machines = [machine_status(each, rolling) for each in survey.machines]
            return replace(status, machines=machines, disagreements=disagreements_of(survey), rolling=rolling)
    return replace(status, machines=None)


def _read_failing_destinations(layout: Layout) -> dict[str, str]:
    with suppress(CommandError, TimeoutError):
        return ask(layout, lambda client: asyncio.wait_for(read_errors(client), RESPONSE_LIMIT_S))
    return {}


def _stopped(layout: Layout, record: ClusterRecord, nodes: Mapping[str, str]) -> list[str]:
    """Simulated nodes and those of other machines are known only from their Nodes."""
    own = stopped_components(layout, record)
    of_nodes = {each.arguments for each in own if each.name in OF_NODE}
    if record.role.is_server and "NotReady" in nodes.values():
        with suppress(CommandError):
            listed = ask(layout, lambda client: client.list(core.NODE)).items
            of_nodes.update(
                f"{name} {name_of(node)}" for node in listed for name in stopped_on(node) if name in OF_NODE
            )
    return [*(each.name for each in own if each.name not in OF_NODE), *sorted(of_nodes)]


def _data_status(layout: Layout, record: ClusterRecord) -> str:
    try:
        reject_lost_state(layout, record)
        if record.nodes:
            check_volumes(layout)
        reject_fault(layout)
        return _describe_waiting_claims(layout) or "ok"
    except (CommandError, OSError) as error:
        return str(error)


def _describe_waiting_claims(layout: Layout) -> str | None:
    waits = describe_waits(layout)
    lines = [f"pods wait, because {each}" for each in waits[:WAITS_SHOWN]]
    volumes = take_inventory(layout)
    if elsewhere := describe_elsewhere(volumes):
        lines.append(elsewhere)
    if lost := select_lost(layout, volumes):
        lines.append(
            f"the data of {list_titles(lost)} is missing in {lost[0].directory.parent}: restore each from a backup "
            "with `kajitori restore BACKUP --claim NAMESPACE/NAME`, or delete its claim"
        )
    if len(waits) > WAITS_SHOWN:
        lines.append(f"so do the pods of {len(waits) - WAITS_SHOWN} more claims: see their FailedMount events")
    return "\n".join(lines) if lines else None


def _describe_wrong_etcd(layout: Layout, record: ClusterRecord) -> str | None:
    """Return why the API server rejects the data in external etcd; None if that is not known to be the cause."""
    if not (record.role.is_server and record.has_external_etcd):
        return None
    from kajitori.app.settings.external_etcd import describe_wrong_etcd

    return asyncio.run(describe_wrong_etcd(layout, record, RESPONSE_LIMIT_S))


def _component_status(layout: Layout, name: str) -> ComponentStatus:
    state = read_state(layout, name)
    if state is None:
        return ComponentStatus(name, False, 0, 0.0, 0)
    is_alive = is_component(state, layout)
    stall = state.stall if is_alive else ""
    return ComponentStatus(name, is_alive, state.pid, state.started, state.restarts, stall, state.last_stall)


async def ask_api(layout: Layout) -> tuple[str, dict[str, str]]:
    """The API server's state ("ok" or the reason why not), and that of each node: Ready or NotReady."""
    api, nodes = await _list_nodes(layout)
    return api, _node_states(nodes)


def _node_states(nodes: Sequence[Object]) -> dict[str, str]:
    return {name_of(node): "Ready" if condition_is(node, "Ready") else "NotReady" for node in nodes}


async def _list_nodes(layout: Layout) -> tuple[str, Sequence[Object]]:
    """The API server's state, and the Nodes if it is "ok"."""
    try:
        client = DirectClient(read_kubeconfig(layout.kubeconfig), SystemClock())
    except KubeconfigError as error:
        return str(error), []
    try:
        async with asyncio.timeout(RESPONSE_LIMIT_S):
            code, _, body = await client.raw("GET", "/readyz")
            if code != 200:
                lines = body.decode(errors="replace").strip().splitlines() or [f"status {code}"]
                return f"not ready: {next((each for each in lines if each.startswith('[-]')), lines[0])}", []
            nodes = await client.list(core.NODE)
    except (Disconnected, StatusError) as error:
        return str(error), []
    except TimeoutError:
        return f"no response within {RESPONSE_LIMIT_S:.0f} s", []
    finally:
        await client.close()
    return "ok", nodes.items


async def find_saturated(
    pids: Mapping[str, int], clock: Clock, read_cpu_s: Callable[[int], float] = cpu_time_s
) -> list[str]:
    """The names of the saturated processes."""
    names = list(pids)
    for window_s, share in _WINDOWS:
        if not names:
            break
        began_s, before = clock.monotonic(), {name: read_cpu_s(pids[name]) for name in names}
        await clock.sleep(window_s)
        limit_s = share * (clock.monotonic() - began_s)
        names = [name for name in names if read_cpu_s(pids[name]) - before[name] >= limit_s]
    return names


def describe_saturation(names: list[str], record: ClusterRecord) -> str:
    """Empty without names."""
    if not names:
        return ""
    more = f"`kajitori restart --apiserver-processes {record.apiserver_processes + 1}`"
    remedy = "`--apiserver-processes` needs another `--store`" if record.store == "memory" else f"run {more}"
    return f"{', '.join(names)} saturated a core, which limits throughput; to use idle cores, {remedy}"
