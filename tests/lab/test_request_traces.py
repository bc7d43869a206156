"""Traces of requests give the same rates however they were saved, or a message."""

import gzip
import re

import pytest

from kajitori import lab
from tests.support.lab import with_service

COUNTS = {"time": "minute", "count": "hits"}
LOG = "minute,hits\n1998-06-30 00:00:00,60\n1998-06-30 00:01:00,120\n1998-06-30 00:03:00,1200\n"
TIMED = {"time": "t", "count": "n"}
SERIALS = "t,n\n35976,60\n35976.00069444,120\n35976.00208333,1200\n"


def loaded(tmp_path, content, field="requests", **options):
    (tmp_path / "trace").write_bytes(content if isinstance(content, bytes) else content.encode())
    return lab.load(
        with_service(duration="5m", engine="auto", **{field: {"trace": str(tmp_path / "trace"), **options}})
    )


def rates(experiment, seed=1):
    """Those of the first five minutes."""
    series = experiment.workload_of(seed).services[0].load.requests
    return [round(series.mean(60 * minute, 60 * minute + 60), 6) for minute in range(5)]


@pytest.mark.parametrize(
    ("content", "options"),
    [
        (LOG, {"columns": COUNTS}),
        (gzip.compress(LOG.encode()), {"columns": COUNTS}),
        (LOG.replace(",", "\t").encode("utf-16"), {"columns": COUNTS}),
        (
            "\ufeffMinute;Hits\r\n30.06.1998 0:03;1.200,0\r\n30.06.1998 0:00;60\r\n30.06.1998 0:01;120",
            {"columns": COUNTS},
        ),
        (
            '分,件数\n1998/6/30 0:00,60\n1998/6/30 0:01,120\n1998/6/30 0:03,"1,200"\n'.encode("cp932"),
            {"columns": {"time": "分", "count": "件数"}, "encoding": "Shift_JIS", "decimal": "."},
        ),
        ("minute,hits\n0,60\n1,100\n1,20\n3,1200\n", {"columns": COUNTS, "units": {"time": "1m"}}),
        ("t,rps\n0.2,1\n60.9,2\n120.1,0\n179.8,20\n", {"columns": {"time": "t", "rate": "rps"}}),
        ("1\n2\n0\n20\n", {"columns": {"rate": 1}, "every": "1m"}),
        ("hits\n60\n120\n0\n1200\n", {"columns": {"count": "hits"}, "every": "1m"}),
        ("app,1,2,3,4,sum\na,60,20,0,0,80\nb,0,100,0,1200,1300\n", {"columns": {"count": "1..4"}, "every": "1m"}),
        (
            "app;00:00;00:01;00:02;00:03\na;1;2;;20\nb;9;9;9;9\n",
            {"columns": {"rate": "00:00..00:03"}, "every": "1m", "where": {"app": "a"}, "empty": {"rate": 0}},
        ),
        ("at\n" + "0\n" * 60 + "61.5\n" * 120 + "200\n" * 1200, {"columns": {"time": "at"}}),
        (
            "at\n" + "2023/11/16 18:15\n" * 60 + "2023/11/16 18:16\n" * 120 + "2023/11/16 18:18\n" * 1200,
            {"columns": {"time": "at"}},
        ),
        (SERIALS, {"columns": TIMED, "units": {"time": "1d"}}),
        ("1,0\n2,0\n0,0\n20,0\n", {"columns": {"rate": 1}, "every": "1m", "delimiter": "tab", "decimal": ","}),
        ("t,n\n9:00,60\n9:01,120\n9:03,1200\n", {"columns": TIMED, "dateFormat": "%H:%M"}),
    ],
    ids=range(16),
)
def test_a_trace_reads_the_same_however_it_was_saved(tmp_path, content, options):
    assert rates(loaded(tmp_path, content, **options)) == [1, 2, 0, 20, 0]


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({"missing": "previous"}, [1, 2, 2, 20, 0]),
        ({"repeat": True, "skip": "3m"}, [20, 1, 2, 0, 20]),
        ({"skip": "90s"}, [1, 10, 10, 0, 0]),
        ({"speed": 2}, [1.5, 10, 0, 0, 0]),
        ({"scale": 0.5}, [0.5, 1, 0, 10, 0]),
        ({"peak": 100}, [5, 10, 0, 100, 0]),
    ],
)
def test_options_change_the_series(tmp_path, options, expected):
    assert rates(loaded(tmp_path, LOG, columns=COUNTS, **options)) == expected


def test_each_seed_can_start_elsewhere(tmp_path):
    experiment = loaded(tmp_path, LOG, columns=COUNTS, skip={"choice": ["0s", "1m"]})
    assert {rates(experiment, seed)[0] for seed in range(10)} == {1, 2}


def test_missing_rows_and_an_early_end_are_noted(tmp_path):
    missing, end = loaded(tmp_path, LOG, columns=COUNTS).notes
    assert "1 of 4 periods have no row, and count as 0" in missing and "end after 240 s" in end


def test_a_log_without_seconds_is_counted_by_the_minute(tmp_path):
    log = "at\n" + "2023/11/16 18:15\n" * 60 + "2023/11/16 18:16\n" * 120
    series = loaded(tmp_path, log, columns={"time": "at"}).workload_of(1).services[0].load.requests
    assert series.levels == [1, 2, 0]


def test_times_without_a_unit_are_noted(tmp_path):
    assert loaded(tmp_path, "t,n\n0,5\n300,5\n", columns=TIMED).notes == [
        "trace: t is read as seconds: `units` changes that"
    ]


def test_usage_keeps_its_previous_value_in_a_gap(tmp_path):
    experiment = loaded(tmp_path, "t,cpu\n0,0.25\n60,0.5\n180,1\n", "cpuUsage", columns={"time": "t", "value": "cpu"})
    assert experiment.workload_of(1).services[0].load.cpu.at(150) == 0.5


@pytest.mark.parametrize(
    ("content", "options", "message"),
    [
        (LOG, {}, "name one column as `count` (requests per row) or as `rate`"),
        (LOG, {"columns": {"count": "hits"}}, "every: required without a `time` column"),
        (LOG, {"columns": {"time": "minute", "count": "requests"}}, "the header has no column requests"),
        (LOG, {"columns": COUNTS, "skip": "1h"}, "less than the trace's length, 240s"),
        (LOG.replace("120\n", "-1\n"), {"columns": COUNTS}, "trace:3: column 2 (hits): '-1': must not be negative"),
        (LOG.replace("120\n", "\n"), {"columns": COUNTS}, "trace:3: column 2 (hits): '': is empty"),
        (LOG.replace("03:00", "02:30"), {"columns": COUNTS}, "trace:4: column 1 (minute)"),
        ("t,n\n0,5\n", {"columns": TIMED}, "do not show how long a row lasts"),
        ("minute,hits\n01/02/2024 10:00,5\n01/02/2024 10:01,5\n", {"columns": COUNTS}, "the day or the month"),
        ("minute,hits\n1700000000000,5\n1700000060000,5\n", {"columns": COUNTS}, "`units: {time: 1ms}`"),
        ("t,n\n0,5\n1,5\n2,5\n", {"columns": TIMED}, "seconds or minutes"),
        ("t,n\n0,5\n1,5\n2,5\n", {"columns": TIMED, "every": "1m"}, "seconds or minutes"),
        ("minute,hits\n0,5\n5,5\n10,5\n", {"columns": COUNTS}, "`units: {time: 60s}`"),
        (SERIALS, {"columns": TIMED, "every": "1m"}, "spreadsheet's date: set `units: {time: 1d}`"),
        ("t,n\n0,5\n0.04166667,5\n0.08333333,5\n", {"columns": TIMED}, "fractions of a day"),
        ("t,n\n20240131,5\n20240201,5\n", {"columns": TIMED}, "may be a date"),
        ("157,5\n158,25\n", {"columns": {"rate": 1}, "every": "1m"}, "one with a comma"),
        ("t,r\n0,5\n0,6\n60,1\n", {"columns": {"time": "t", "rate": "r"}}, "an earlier row has this time"),
    ],
)
def test_an_ambiguous_or_wrong_trace_is_rejected(tmp_path, content, options, message):
    with pytest.raises(lab.BadConfiguration, match=re.escape(message)):
        loaded(tmp_path, content, **options)


def test_one_irregular_row_does_not_set_the_period(tmp_path):
    trace = "t,n\n" + "".join(f"{time_s},300\n" for time_s in (*range(0, 3000, 300), 2760))
    with pytest.raises(lab.BadConfiguration, match=r"trace:12.*the other rows are 300 s apart: set `every`"):
        loaded(tmp_path, trace, columns=TIMED)


def replayed(experiment):
    return list(experiment.workload_of(1).services[0].load.replay())


ACCESS = (
    '::1 - - [17/May/2015:10:05:03 +0000] "GET / HTTP/1.1" 200 7 "-" "Mozilla/5.0 (X11; Linux, like Gecko)"\n'
    '10.0.0.1 - bob [17/May/2015:10:05:47 +0000] "-" 408 -\n'
    '10.0.0.2 - - [17/May/2015:10:05:12 +0000] "POST /a\\"b c HTTP/1.1" 200 7 "-" "curl"\n'
)
JSON_LINES = "".join(f'{{"at": {{"s": {1.7e9 + s}}}, "ok": {str(s < 40).lower()}}}\n' for s in (0, 44.5, 9.25))


@pytest.mark.parametrize(
    ("content", "options", "seconds"),
    [
        (ACCESS, {"columns": {"time": "time"}}, [0, 9, 44]),
        (ACCESS, {"columns": {"time": "time"}, "where": {"status": 200}}, [0, 9]),
        (ACCESS, {"columns": {"time": 4}, "delimiter": "blanks", "dateFormat": "[%d/%b/%Y:%H:%M:%S"}, [0, 9, 44]),
        ("cut\n" + ACCESS, {"columns": {"time": "time"}, "skipInvalid": True}, [0, 9, 44]),
        (JSON_LINES, {"columns": {"time": "at.s"}, "where": {"ok": "true"}}, [0, 9.25]),
        (JSON_LINES, {"columns": {"time": "at.s"}, "skip": "5s", "repeat": True}, [4.25, 39.5, 40, 49.25]),
    ],
    ids=range(6),
)
def test_a_log_is_replayed_at_its_own_times(tmp_path, content, options, seconds):
    experiment = loaded(tmp_path, content, **options)
    assert replayed(experiment)[:4] == seconds and experiment.engine == "requests"


def test_rounded_times_are_spread_over_their_step(tmp_path):
    times_s = replayed(loaded(tmp_path, ACCESS * 20, columns={"time": "time"}))
    assert len(set(times_s)) == 60 and set(map(int, times_s)) == {0, 9, 44}


@pytest.mark.parametrize(
    ("content", "key", "message"),
    [(ACCESS + "cut", "time", "trace:4: the line"), (JSON_LINES + "{", "at.s", "trace:4"), (JSON_LINES, "s", "key s")],
    ids=range(3),
)
def test_a_broken_log_is_rejected(tmp_path, content, key, message):
    with pytest.raises(lab.BadConfiguration, match=message):
        loaded(tmp_path, content, columns={"time": key})


ACCESS_LINE = '192.0.2.7 - - [04/Mar/2026:10:00:{:02} +0000] "GET / HTTP/1.1" 200 615 "-" "client/1.0"\n'
JSON_LINE = '{{"time": "2026-03-04T10:00:{:02}Z"}}\n'


@pytest.mark.parametrize("line", [ACCESS_LINE, JSON_LINE])
@pytest.mark.parametrize(
    "start",
    ["step is done\n" * 9, "step is done\n" * 20_000, "using the time zone UTC\n" * 9, '{"msg": "starting"}\n' * 9],
    ids=["short", "long", "like a header", "JSON"],
)
def test_start_up_messages_before_a_log_are_invalid_rows(tmp_path, start, line):
    log = start + "".join(map(line.format, range(30)))
    assert rates(loaded(tmp_path, log, columns={"time": "time"}, skipInvalid=True))[0] == 0.5
    with pytest.raises(lab.BadConfiguration, match=r"trace:1: "):
        loaded(tmp_path, log, columns={"time": "time"})


def test_a_table_that_quotes_an_access_log_stays_a_table(tmp_path):
    rows = [f"2026-03-04 11:0{minute}:00\t{ACCESS_LINE.format(0) if minute > 3 else 'x'}" for minute in range(9)]
    table = "time\tmessage\n" + "\n".join(row.strip() for row in rows)
    assert rates(loaded(tmp_path, table, columns={"time": "time"}))[1] > 0
