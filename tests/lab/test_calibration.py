"""`kajitori lab calibrate`."""

import pytest
import yaml

from kajitori import lab
from kajitori.lab.calibration import replay
from kajitori.lab.calibration.costs import Observation, separate_costs
from kajitori.lab.calibration.documents import with_costs
from kajitori.lab.calibration.measurements import read_measurement
from tests.support.command_line import kajitori
from tests.support.lab import graph, simulated

HEADER = "NAME   CPU(cores)   MEMORY(bytes)   \n"
WEB, DB = "web-5d5b5bcd97-dl8sg", "db-0"
GUESSED = """\
duration: 1m
nodes: [{cpu: 8}]
workload:
- {service: web, requests: 10, cpu: 200m, calls: [{service: db, count: 2}]}
- {service: db, cpu: 4, wait: 1ms}
policies: [fixed, {name: other, balance: roundrobin}]
"""


def top(*rows):
    return HEADER + "".join(f"{pod}   {milli}m   30Mi   \n" for pod, milli in rows)


@pytest.fixture
def calibrate(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(replay, "REQUESTS", 2000)

    def call(light=None, saturated=None, experiment=GUESSED, rates=(20, 100), out="out.yaml"):
        (tmp_path / "e.yaml").write_text(experiment)
        (tmp_path / "light.txt").write_text(top((WEB, 80), (DB, 20)) if light is None else light)
        (tmp_path / "full.txt").write_text(saturated or top((WEB, 200), (DB, 100)))
        runs = ("--light", rates[0], "light.txt", "--saturated", rates[1], "full.txt")
        return kajitori("lab", "calibrate", "e.yaml", *map(str, runs), "--out", out)

    return call


def test_it_finds_the_costs_with_which_the_runs_were_made(calibrate, tmp_path, capsys):
    def measure(**load):
        web = {"cpu": "200m", "cpuPerRequest": "2ms", "cpuPerWakeup": "800us", "calls": ["db", "db"], **load}
        db = {"cpu": 4, "cpuPerRequest": "100us", "wait": "1ms"}
        run = simulated(graph("35s", web=web, db=db), window={"from": "5s"}, seeds=[7])
        milli = (run.services["cpu_used_hours"] * 3600_000 / 30).round().astype(int)
        return run.metrics["requests"] / 30, top(*zip((WEB, DB), milli, strict=True), ("loadgenerator", 9))

    (light_rate, light), (full_rate, full) = measure(requests=20), measure(users=200)
    assert calibrate(light, full, rates=(light_rate, full_rate)) == 0
    web, db = (source.service.load for source in lab.load(tmp_path / "out.yaml").services)
    assert (web.cost.mean_s, web.wakeup_s) == pytest.approx((0.002, 0.0008), rel=0.07)
    assert (db.cost.mean_s, db.wakeup_s) == pytest.approx((0.0001, 0), rel=0.07)
    printed = capsys.readouterr().out
    assert "note: db: one cost, from the saturated run (below 10m in the light run" in printed
    assert "no service of the experiment: loadgenerator" in printed and printed.count("note:") == 2
    written = yaml.safe_load((tmp_path / "out.yaml").read_text())
    for entry in written["workload"]:
        del entry["cpuPerRequest"]
        entry.pop("cpuPerWakeup", None)
    assert written == yaml.safe_load(GUESSED)


def test_a_service_that_was_never_busy_keeps_one_cost(calibrate, tmp_path, capsys):
    experiment = "{duration: 1m, nodes: [{}], workload: [{service: web, requests: 1, cpu: 1, cpuPerWakeup: 1ms}]}"
    assert calibrate(top((WEB, 22)), top((WEB, 40)), experiment, rates=(20, 40)) == 0
    printed = capsys.readouterr().out
    assert "web: one cost, from the saturated run (never busy enough to separate the costs)" in printed
    assert "no pod of the saturated run uses 90% of its CPU limit" in printed
    [web] = yaml.safe_load((tmp_path / "out.yaml").read_text())["workload"]
    assert web == {"service": "web", "requests": 1, "cpu": 1, "cpuPerRequest": {"exponential": "1000us"}}


@pytest.mark.parametrize(
    ("light_cores", "saturated_wakeups", "expected"),
    [
        (0.04, 1, (0.001, 0.001, "")),
        (0.04, 2.8, (0.002, 0, "never busy enough to separate the costs")),
        (0.015, 1, (0.002, 0, "no cheaper per request in the saturated run")),
        (0.08, 1, (0.002, 0, "cheaper in the saturated run by more than wake-ups can explain")),
    ],
)
def test_costs_are_separated_only_if_wakeups_explain_both_runs(light_cores, saturated_wakeups, expected):
    costs = separate_costs(Observation(light_cores, 10, 3), Observation(0.2, 100, saturated_wakeups))
    assert tuple(costs) == pytest.approx(expected)


def test_distributions_keep_their_shapes_and_operations_their_ratios():
    def entry(median, least, choice):
        operations = {"a": {"cpuPerRequest": {"choice": choice, "weights": [1, 3]}, "wait": "1ms"}, "b": {}}
        return {"cpuPerRequest": {"lognormal": {"median": median, "sigma": 1}, "min": least}, "operations": operations}

    scaled = with_costs(entry("4ms", "25us", ["1ms", "1s"]), 0.5, 0.0002)
    assert scaled == entry("2000us", "12.5us", ["500us", "500000us"]) | {"cpuPerWakeup": "200us"}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_readings_are_averaged_by_pod_and_assigned_by_name_and_namespace(tmp_path, encoding):
    services = lab.load(graph("1m", web={"requests": 1, "calls": ["web-db"]}, **{"web-db": {}})).workload_of(1).services
    reading = "NAMESPACE NAME CPU(cores) MEMORY(bytes)\r\ndefault {0} {1}m 1Mi\r\nother {0} 900m 1Mi\r\n\r\n"
    rest = "web-db-0 5m 1Mi\nweb-db-1 7m 1Mi\nweb-canary-5d5b5bcd97-dl8sg 1m 1Mi\n"
    (tmp_path / "top").write_bytes((reading.format(WEB, 100) + reading.format(WEB, 120) + rest).encode(encoding))
    measured = read_measurement(1, tmp_path / "top", services)
    assert measured.cores == {"web": [0.11], "web-db": [0.005, 0.007]}
    assert set(measured.ignored) == {WEB, "web-canary-5d5b5bcd97-dl8sg"}


@pytest.mark.parametrize(
    ("given", "message"),
    [
        (
            {"light": HEADER + "error: Metrics API not available\n"},
            "light.txt:2: 'error: Metrics API not available' is",
        ),
        ({"light": "POD NAME CPU(cores) MEMORY(bytes)\n"}, "light.txt:1: 'POD NAME CPU(cores) MEMORY(bytes)' is not"),
        ({"light": ""}, "light.txt: no pod belongs to the service web"),
        ({"light": top((DB, 20), (WEB, 400))}, f"light.txt:3: {WEB} uses 400m, but the experiment limits web to 200m"),
        ({"light": top((WEB, 80), (DB, 9), (DB, 9), ("db-1", 9))}, "light.txt:5: db-1 is in only 1 of the 2 readings"),
        ({"saturated": top((DB, 9), (WEB, 80), (WEB, 200))}, f"full.txt:3: {WEB} uses 80m, but its median"),
        ({"saturated": top((DB, 9), (WEB, 38), (WEB, 199), (WEB, 200))}, f"full.txt:3: {WEB} uses 38m, but its median"),
        ({"light": top((WEB, 195), (DB, 20))}, "light.txt: a pod of the light run uses 90% of its CPU limit"),
        ({"rates": (100, 20)}, "the rate of --light must be lower"),
        ({"rates": ("nan", 20)}, "the rate of --light must be lower"),
        ({"out": "e.yaml"}, "--out e.yaml is one of the inputs"),
        ({"experiment": GUESSED.replace("wait: 1ms", "wait: 1")}, "e.yaml:5: workload[1].wait"),
        ({"experiment": GUESSED.replace("wait: 1ms", "users: 1")}, "e.yaml:3: workload: a run has one request rate"),
        ({"experiment": GUESSED + "sweep: {a: [1]}"}, "e.yaml:7: sweep: the measured runs had one setting"),
        ({"experiment": GUESSED + "mode: real"}, "e.yaml:7: mode: real pods have their own costs"),
        ({"experiment": GUESSED.replace("cpu: 8", "cpu: 1")}, "e.yaml: nodes: only 0 of the 1 measured pods of db"),
    ],
)
def test_bad_input_is_named_and_nothing_is_written(calibrate, tmp_path, capsys, given, message):
    assert calibrate(**given) != 0
    assert message in capsys.readouterr().err
    assert sorted(path.name for path in tmp_path.iterdir()) == ["e.yaml", "full.txt", "light.txt"]
    assert (tmp_path / "e.yaml").read_text() == given.get("experiment", GUESSED)
