"""The record that a start makes from its options and from those that the cluster remembers."""

from pathlib import Path

import pytest

from kajitori.app.commands.options import UpOptions
from kajitori.app.commands.up import record_of, reject_server_options
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.errors import CommandError

DATA = Path("/d")


def test_a_new_cluster_has_one_node_and_the_usual_ports() -> None:
    assert record_of(UpOptions(data_dir=DATA), ClusterRecord()) == ClusterRecord()


def test_restart_keeps_the_saved_options() -> None:
    before = ClusterRecord(
        port=7443, nodes=2, vacant=(2,), store="memory", disable=("dns",), http_port=8080, simulated_nodes=5
    )
    assert record_of(UpOptions(data_dir=DATA), before) == before


def test_given_options_override_saved_ones() -> None:
    before = ClusterRecord(port=7443, nodes=3, disable=("dns",))
    given = UpOptions(data_dir=DATA, given={"nodes": 1, "port": 6443, "disable": ()})
    assert record_of(given, before) == ClusterRecord(nodes=1)


def test_an_unknown_store_is_rejected() -> None:
    with pytest.raises(CommandError, match="--store files: unknown"):
        record_of(UpOptions(data_dir=DATA, given={"store": "files"}), ClusterRecord())


def test_a_worker_rejects_the_options_of_servers_by_name() -> None:
    worker = ClusterRecord(joined_as="shop", control_plane=False)
    reject_server_options(UpOptions(data_dir=DATA, given={"http_port": 8080, "log_level": "debug"}), worker)
    with pytest.raises(CommandError, match="--port, --event-ttl: only servers"):
        reject_server_options(UpOptions(data_dir=DATA, given={"port": 1, "apiserver": ("--event-ttl=1h",)}), worker)
