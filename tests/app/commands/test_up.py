"""The record that a start makes from its options and from those that the cluster remembers."""

from pathlib import Path

import pytest

from kajitori.app.commands.up import record_of
from kajitori.app.state.record import ClusterRecord
from kajitori.cli.interface import CommandError, UpOptions

DATA = Path("/d")


def test_a_new_cluster_has_one_node_and_the_usual_ports() -> None:
    assert record_of(UpOptions(data_dir=DATA), ClusterRecord()) == ClusterRecord()


def test_a_cluster_comes_back_as_it_was() -> None:
    before = ClusterRecord(
        port=7443, nodes=2, vacant=(2,), store="memory", disable=("dns",), http_port=8080, simulated_nodes=5
    )
    assert record_of(UpOptions(data_dir=DATA), before) == before


def test_what_is_given_wins() -> None:
    before = ClusterRecord(port=7443, nodes=3, disable=("dns",))
    given = UpOptions(data_dir=DATA, nodes=1, port=6443, disable=frozenset())
    assert record_of(given, before) == ClusterRecord(nodes=1)


def test_an_unknown_store_is_refused() -> None:
    with pytest.raises(CommandError, match="--store files: unknown"):
        record_of(UpOptions(data_dir=DATA, store="files"), ClusterRecord())
