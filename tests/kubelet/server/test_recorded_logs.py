"""Every combination of log options gives the bytes that upstream's kubelet gave for the same file."""

from unittest.mock import Mock
from urllib.parse import parse_qs

import pytest

from kajitori.api.times import parse_timestamp
from kajitori.kit.http_messages import Request
from kajitori.kubelet.server.logs import LogOptions, read_log
from tools.compare.streams.logs import FILES, QUERIES, show_log
from tools.compare.streams.recording import DIFFERENCES, RECORDED, read_outcomes
from tools.compare.streams.trial import CASES


@pytest.mark.parametrize("name", FILES)
async def test_a_log_is_read_as_in_upstream(tmp_path, name):
    (tmp_path / "0.log").write_bytes(FILES[name])
    recorded, now_s = read_outcomes(RECORDED), parse_timestamp("2027-01-01T00:00:00Z")
    for query in QUERIES:
        options = LogOptions.of(Request("GET", "", parse_qs(query), ()), now_s)
        chunks = [chunk async for chunk in read_log(tmp_path / "0.log", options, lambda: True, Mock(), Mock())]
        assert {show_log(b"".join(chunks))} == recorded[f"log {name}?{query}"], query


def test_every_case_is_recorded_and_every_known_difference_differs():
    recorded = read_outcomes(RECORDED)
    assert recorded.keys() == CASES.keys()
    assert [name for name, outcomes in read_outcomes(DIFFERENCES).items() if outcomes <= recorded[name]] == []
