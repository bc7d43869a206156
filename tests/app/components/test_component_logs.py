"""One component's records in shared log files."""

import pytest

from kajitori.api.times import parse_timestamp
from kajitori.app.components.component_logs import read_component_log
from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.pods.component_pods import LogQuery


def record(second, logger, text):
    return f"2027-01-01T00:00:0{second}.000Z I {logger}: {text}\n"


@pytest.mark.parametrize(
    ("query", "words"),
    [
        (LogQuery(), "rotated query failed traceback"),
        (LogQuery(tail_lines=1), "traceback"),
        (LogQuery(tail_lines=0), ""),
        (LogQuery(tail_lines=10**19, before_s=parse_timestamp("2027-01-01T00:00:03Z")), "rotated query"),
    ],
)
async def test_a_log_has_only_its_components_records_in_order(tmp_path, query, words):
    (tmp_path / "node.log.1").write_text(record(1, "network.dns", "rotated"))
    other = record(3, "kubelet", "network.dns: other\n  other")
    (tmp_path / "node.log").write_text(other + record(4, "network.dns.server", "failed\n  traceback"))
    (tmp_path / "dns.log").write_text(record(2, "dns", "query"))

    files = [tmp_path / f"{name}.log" for name in ("node", "dns", "absent")]
    log = read_component_log(files, "network.dns|dns", VirtualClock(), query)
    assert [each.content.split()[-1].decode() async for batch in log for each in batch] == words.split()
