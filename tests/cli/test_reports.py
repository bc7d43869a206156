"""Reports as tables and as JSON."""

import json
from unittest import mock

import pytest

from kajitori.app.commands.node_list import summary_of
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.reports import ClusterStatus, ComponentStatus, Token
from tests.support.command_line import kajitori


@pytest.fixture
def printed(capsys: pytest.CaptureFixture[str]):
    def run(line: str, method: str, result: object, code: int = 0) -> tuple[list[list[str]], dict]:
        fake = mock.Mock(**{f"{method}.return_value": result})
        assert kajitori(*line.split(), fake=fake) == code
        table = [row.split() for row in capsys.readouterr().out.splitlines()]
        assert kajitori(*line.split(), "-o", "json", fake=fake) == code
        return table, json.loads(capsys.readouterr().out)

    return run


def test_status_has_a_table_of_components_and_one_of_nodes(printed) -> None:
    nodes = {"node-1": "NotReady", "simulated-1": "Ready"}
    status = ClusterStatus("/d", True, "https://a", "ok", [ComponentStatus("node-1", False, 0, 0.0, 0)], nodes)
    table, document = printed("status", "cluster_status", status, code=1)
    assert table[3:5] == [["COMPONENT", "PROCESS"], ["node-1", "not", "running"]]
    assert table[6:] == [["NODE", "STATUS"], ["node-1", "NotReady"], ["simulated", "1", "of", "1", "Ready"]]
    assert (document["healthy"], document["parts"][0]["name"], document["nodes"]) == (False, "node-1", nodes)


def test_node_list_distinguishes_local_and_remote_nodes(printed) -> None:
    local = {
        "metadata": {"name": "node-1", "labels": {"node-role.kubernetes.io/control-plane": ""}},
        "status": {
            "conditions": [{"type": "Ready", "status": "True"}],
            "addresses": [{"type": "InternalIP", "address": "10.89.0.1"}],
        },
    }
    remote = {"metadata": {"name": "shop"}, "spec": {"unschedulable": True}}
    table, document = printed(
        "node list", "list_nodes", [summary_of(each, ClusterRecord()) for each in (local, remote)]
    )
    assert table[1:] == [
        ["node-1", "Ready", "local", "control-plane", "10.89.0.1"],
        ["shop", "NotReady,SchedulingDisabled", "remote", "<none>", "<none>"],
    ]
    assert [node["type"] for node in document["nodes"]] == ["local", "remote"]


def test_token_list_has_one_line_for_each_token_in_a_pipe(printed) -> None:
    tokens = [Token("abcdef", "2030-01-01T00:00:00Z", False, ""), Token("ghijkl", None, False, "")]
    table, document = printed("token list", "list_tokens", tokens)
    assert table == [["abcdef", "until", "2030-01-01T00:00:00Z"], ["ghijkl", "for", "ever"]]
    assert [token["expires"] for token in document["tokens"]] == ["2030-01-01T00:00:00Z", None]
