"""Which run and which lines `kubectl logs` shows."""

from contextlib import nullcontext
from unittest.mock import Mock

import pytest

from kajitori.kit.http_messages import Failure
from kajitori.kubelet.runtime.interface import ContainerState
from kajitori.kubelet.runtime.log_lines import parse_line
from kajitori.kubelet.server.log_runs import log_record
from kajitori.kubelet.server.logs import LogOptions, read_log, render_log


@pytest.mark.parametrize(
    ("states", "waiting", "current", "previous"),
    [
        ("RUNNING EXITED EXITED", {}, 0, 1),
        ("EXITED EXITED", {}, 0, 1),
        ("EXITED EXITED", {"c": "CrashLoopBackOff"}, 0, 0),
        ("CREATED EXITED", {}, 1, 1),
        ("EXITED", {}, 0, None),
        ("RUNNING", {}, 0, None),
    ],
)
def test_previous_is_the_run_of_last_state(states, waiting, current, previous):
    records = [Mock(state=ContainerState[name]) for name in states.split()]
    worker = Mock(
        state=Mock(
            pod={"metadata": {"name": "web"}, "spec": {"containers": [{"name": "c"}]}},
            containers={"c": records},
            waiting=waiting,
        )
    )
    assert log_record(worker, "c", previous=False) is records[current]
    with (
        pytest.raises(Failure, match='previous terminated container "c" in pod "web" not found')
        if previous is None
        else nullcontext()
    ):
        assert log_record(worker, "c", previous=True) is records[previous]
    with pytest.raises(Failure, match="container x is not valid for pod web"):
        log_record(worker, "x", previous=False)


LINES = [
    b"1970-01-01T00:00:01.999999999Z stdout F old",
    b"1970-01-01T00:00:02Z stderr P ne",
    b"1970-01-01T00:00:03Z stderr F w",
]


@pytest.mark.parametrize(
    ("query", "shown"),
    [
        ({"stream": "All"}, b"old\nnew\n"),
        ({"stream": "Stdout"}, b"old\n"),
        ({"sinceSeconds": "8"}, b"new\n"),
        ({"sinceTime": "1970-01-01T00:00:02Z", "timestamps": "1"}, b"1970-01-01T00:00:02.000000000Z new\n"),
        ({"limitBytes": "5"}, b"old\nn"),
    ],
)
async def test_options_select_lines(query, shown):
    async def entries():
        for line in LINES:
            yield [parse_line(line)]

    options = LogOptions.of(Mock(value=lambda name: query.get(name, ""), flag=query.__contains__), 10)
    assert b"".join([chunk async for chunk in render_log(entries(), options)]) == shown


async def test_a_long_log_is_sent_in_bounded_chunks(tmp_path):
    (tmp_path / "log").write_bytes((LINES[0] + b"x" * 1020 + b"\n") * 130)
    assert [len(chunk) async for chunk in read_log(tmp_path / "log", LogOptions(), Mock(), Mock(), Mock())] == [
        65536,
        65536,
        2048,
    ]
