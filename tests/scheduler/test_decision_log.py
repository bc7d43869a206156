import orjson

from kajitori.kit.clock import VirtualClock
from kajitori.scheduler.core import SchedulingCore
from kajitori.scheduler.decide import Profile
from kajitori.scheduler.results.decision_log import DecisionLog
from tests.scheduler.conftest import make_node, make_pod


def test_every_attempt_is_a_line_and_a_full_file_is_rotated(tmp_path):
    core, path = SchedulingCore(VirtualClock(), {"default-scheduler": Profile()}), tmp_path / "decisions.jsonl"
    core.records.listeners.append(log := DecisionLog(path, core.clock, max_bytes=1))
    core.put_node(make_node("a"))
    for name in "xy":
        core.put_pod(make_pod(name, cpu="3"))
        core.schedule_next()
        log.flush()
    records = [orjson.loads(each.read_bytes()) for each in (tmp_path / "decisions.jsonl.1", path)]
    assert [(each["name"], each["result"]) for each in records] == [("x", "scheduled"), ("y", "unschedulable")]
    assert path.stat().st_mode & 0o777 == 0o600
