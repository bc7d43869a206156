"""`kajitori list` shows the user's clusters on this machine."""

from contextlib import suppress
from pathlib import Path

from kajitori.cluster.datadir.known_clusters import registered
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locations import clusters_dir, default_data_dir, usual_data_dir
from kajitori.cluster.datadir.locks import is_running, last_on_host
from kajitori.cluster.datadir.record import read_record
from kajitori.cluster.reports import ClusterSummary, ForwardedPort
from kajitori.kit.errors import CommandError


def list_clusters() -> list[ClusterSummary]:
    unnamed: list[Path | None] = [usual_data_dir(), default_data_dir()]
    with suppress(OSError):
        unnamed.append(last_on_host())
    names = {path.resolve(): "" for path in unnamed if path} | registered(clusters_dir())
    return [found for root, name in names.items() if (found := _summary(Layout(root), name))]


def _summary(layout: Layout, name: str) -> ClusterSummary | None:
    try:
        record, running = read_record(layout), is_running(layout)
    except CommandError:
        return ClusterSummary(name, str(layout.root), "unreadable")
    if record is None:
        return None
    forwards = layout.sandbox.forwards() if running else []
    ports = [
        ForwardedPort(each.name, each.protocol, each.host_port, each.host_address or "127.0.0.1") for each in forwards
    ]
    state, server = "running" if running else "stopped", f"https://127.0.0.1:{record.port}"
    return ClusterSummary(name, str(layout.root), state, record.nodes, server, ports)
