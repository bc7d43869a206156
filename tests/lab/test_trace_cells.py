"""Every ordinary way to write a name, a date, a duration or a size is read as its author means it, or rejected."""

import pytest

from kajitori import lab
from tests.support.traces import jobs_of, load_trace, read_jobs

TENANT = {"arrival": "t", "tenant": "u"}


@pytest.mark.parametrize(
    ("name", "codec", "encoding"),
    [
        ("Müller", "cp1252", "Windows-1252"),
        ("研究室①", "cp932", "Shift_JIS"),
        ("チーム", "cp932", "shift-jis"),
        ("学", "cp932", "Windows-31J"),
        ("实验室", "gbk", "GBK"),
        ("A区", "gbk", "gb2312"),
        ("實驗室", "big5", "Big5"),
        ("연구실", "cp949", "EUC-KR"),
        ("отдел", "cp1251", "cp1251"),
    ],
)
def test_a_legacy_encoding_is_rejected_until_it_is_named(tmp_path, name, codec, encoding):
    saved = f"t,u\r\n0,plain\r\n1,{name}\r\n".encode(codec)
    with pytest.raises(lab.BadConfiguration, match=r"t\.csv:3: this line is not in UTF-8 or UTF-16: .*`encoding"):
        load_trace(tmp_path, saved, columns=TENANT)
    assert read_jobs(tmp_path, saved, columns=TENANT, encoding=encoding)[1].tenant == name.replace("①", "1")


@pytest.mark.parametrize("encoding", [{}, {"encoding": "UTF-8"}])
def test_utf_8_is_read_as_it_is(tmp_path, encoding):
    experiment = load_trace(tmp_path, "\ufefft,u\n0,José 研究室 отдел\n".encode(), columns=TENANT, **encoding)
    assert jobs_of(experiment)[0].tenant == "José 研究室 отдел"


@pytest.mark.parametrize(
    ("saved", "encoding", "message"),
    [
        (b"t,u\n0,a\n0,\x81\n", "Shift_JIS", r"t\.csv:3: this line is not in cp932"),
        (b"t,u\n0,a\n", "base64", "must be an encoding"),
    ],
)
def test_a_wrong_encoding_is_rejected(tmp_path, saved, encoding, message):
    with pytest.raises(lab.BadConfiguration, match=message):
        load_trace(tmp_path, saved, columns=TENANT, encoding=encoding)


def second_arrival_s(tmp_path, first, second, **entry):
    return read_jobs(tmp_path, f't,x\n"{first}",a\n"{second}",a\n', columns={"arrival": "t"}, **entry)[1].arrival_s


@pytest.mark.parametrize(
    "date",
    [
        "2024-01-31T18:07:00Z",
        "2024-01-31 18:07:00.000 UTC",
        "2024-02-01 03:07:00 +0900",
        "2024-01-31 13:07:00 GMT-5",
        "2024/1/31 18:07",
        "2024.01.31 18:07:00",
        "2024年1月31日 18時7分",
        "2024/1/31 下午 6:07:00",
        "20240131180700",
        "202401311807",
        "20240131T180700",
        "20240131_180700",
        "31.01.2024 18:07",
        "31/01/2024 18:07",
        "1/31/2024 6:07:00 PM",
        "31 Jan 2024 18:07",
        "31/Jan/2024:19:07:00 +0100",
        "January 31, 2024, 6:07 pm",
        "Wed, 31 Jan 2024 18:07:00 GMT",
        "Wed Jan 31 18:07:00 UTC 2024",
        "1706724420",
    ],
)
def test_dates(tmp_path, date):
    assert second_arrival_s(tmp_path, "2024-01-31", date) == 18 * 3600 + 7 * 60


@pytest.mark.parametrize(
    ("first", "second", "message", "entry", "seconds"),
    [
        ("1700000000000", "1700000060000", "arrival: 1ms", {"units": {"arrival": "1ms"}}, 60),
        ("1700000000000000", "1700000060000000", "arrival: 1us", {"units": {"arrival": "1us"}}, 60),
        ("1700000000000000000", "1700000060000000000", "arrival: 1ns", {"units": {"arrival": "1ns"}}, 60),
        ("20240131", "20240201", "may be a date", {"dateFormat": "%Y%m%d"}, 86400),
        ("2024013123", "2024020100", "may be a date", {"dateFormat": "%Y%m%d%H"}, 3600),
        ("240131235900", "240201000100", "dateFormat", {"dateFormat": "%y%m%d%H%M%S"}, 120),
        ("01/02/2024", "02/02/2024", "the day or the month", {"dateFormat": "%d/%m/%Y"}, 86400),
        ("1/31/24 9:00", "1/31/24 9:05", "dateFormat", {"dateFormat": "%m/%d/%y %H:%M"}, 300),
        ("09:00:00", "09:00:07", "dateFormat", {"dateFormat": "%H:%M:%S"}, 7),
        ("45322.5", "45323", "spreadsheet", {"units": {"arrival": "1d"}}, 43200),
    ],
)
def test_an_ambiguous_time_is_rejected_until_it_is_explained(tmp_path, first, second, message, entry, seconds):
    with pytest.raises(lab.BadConfiguration, match=rf"t\.csv:2: column 1 .*{message}"):
        second_arrival_s(tmp_path, first, second)
    assert second_arrival_s(tmp_path, first, second, **entry) == seconds


def test_one_date_shows_the_order_of_all(tmp_path):
    assert second_arrival_s(tmp_path, "01/02/2024", "13/02/2024") == 12 * 86400
    assert second_arrival_s(tmp_path, "01/02/2024", "01/13/2024") == 11 * 86400


def test_local_times_follow_daylight_saving_time(tmp_path):
    assert second_arrival_s(tmp_path, "2024-03-31 01:30", "2024-03-31 03:30", timeZone="Europe/Berlin") == 3600


@pytest.mark.parametrize(
    "duration",
    [
        *("93600", "93,600.0", "26h", "1d2h", "1 day 2 hours", "1560 min", "26 h", "93600000ms", "P1DT2H", "26時間"),
        *("26:00:00", "1-02:00:00", "1 days 02:00:00", "1 day, 2:00:00", "1.02:00:00", "1:02:00:00"),
    ],
)
def test_durations(tmp_path, duration):
    assert read_jobs(tmp_path, f'd,x\n"{duration}",a\n', columns={"duration": "d"})[0].duration_s == 26 * 3600


@pytest.mark.parametrize(
    ("cell", "size"),
    [("4Gi", 2**32), ("4 GiB", 2**32), ("0.5gib", 2**29), ("4G", 4e9), ("4 GB", 4e9), ("1,5 MB", 1.5e6), ("1e9", 1e9)],
)
def test_sizes(tmp_path, cell, size):
    (job,) = read_jobs(tmp_path, f"m;c\n{cell};2 cores\n", columns={"memory": "m", "cpu": "c"})
    assert job.pods == [(2, size / 2**30, 0)]


@pytest.mark.parametrize(
    ("field", "header", "cell", "message"),
    [
        ("duration", "d", "1:30", "hours and minutes, or minutes and seconds"),
        ("duration", "d", "3M", "must be a number, a duration"),
        ("duration", "d", "1h30", "must be a number"),
        ("duration", "runtime_ms", "90000", "duration: 0.001s"),
        ("duration", "Run time (min)", "90", "duration: 60s"),
        ("duration", "実行時間(分)", "90", "duration: 60s"),
        ("arrival", "t", "1.70672E+09", "a spreadsheet has rounded"),
        ("arrival", "t", "2024-02-30", "not a valid date"),
        ("arrival", "t", "2024-01-31 09:00 JST", "must be a number or a date"),
        ("memory", "mem_kb", "4000000", "memory: 1Ki"),
        ("memory", "m", "512m", "quantity such as 512Mi"),
        ("cpu", "cpu_milli", "500", "cpu: 1m"),
        ("cpu", "c", "50%", "must be a number"),
    ],
)
def test_a_cell_that_could_be_misread_is_rejected(tmp_path, field, header, cell, message):
    with pytest.raises(lab.BadConfiguration, match=rf"t\.csv:2: column 1 .*{message}"):
        load_trace(tmp_path, f"{header},x\n{cell},a\n", columns={field: header})


def test_the_run_time_is_from_start_to_end(tmp_path):
    log, columns = "submit,start_time,end\n0,7200,7800\n", {"arrival": "submit", "end": "end"}
    assert read_jobs(tmp_path, log, columns=columns | {"start": "start_time"})[0].duration_s == 600
    assert "add `start: start_time`" in load_trace(tmp_path, log, columns=columns).notes[0]
    with pytest.raises(lab.BadConfiguration, match=r"units\.duration: .*`arrival`"):
        load_trace(tmp_path, log, columns=columns, units={"duration": "1m"})
    assert read_jobs(tmp_path, log, columns=columns, units={"arrival": "1m"})[0].duration_s == 7800 * 60


def test_a_gang_column_that_counts_nodes_gets_a_note(tmp_path):
    experiment = load_trace(tmp_path, "gpus,node_num\n16,2\n", columns={"gpus": "gpus", "gang": "node_num"})
    assert "use `nodes: node_num`" in experiment.notes[0]
