"""Compressed files, files without a header, and the choice of rows."""

import bz2
import gzip
import io
import lzma
import zipfile

import pytest

from kajitori import lab
from tests.support.traces import jobs_of, load_trace, read_jobs

JOBS = """\
job,at,cores,state,took
a,2024-01-01,1,COMPLETED,0:10:00
b,2024-01-02,2,CANCELLED by 7,1:00:00
c,2024-01-03,4,Failed,2:00:00
d,2024-01-04,8,,3:00:00
"""
COLUMNS = {"name": "job", "arrival": "at", "cpu": "cores"}


def zipped(data, names=("jobs.csv", "__MACOSX/._jobs.csv")):
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED) as archive:
        for name in names:
            archive.writestr(name, data)
    return packed.getvalue()


@pytest.mark.parametrize("pack", [gzip.compress, bz2.compress, lzma.compress, zipped])
def test_compressed_files(tmp_path, pack, monkeypatch):
    assert [job.name for job in read_jobs(tmp_path, pack(JOBS.encode()), columns=COLUMNS)] == list("abcd")
    with pytest.raises(lab.BadConfiguration, match=r"t\.csv is a damaged or incomplete archive"):
        load_trace(tmp_path, pack(JOBS.encode())[:-20], columns=COLUMNS)
    monkeypatch.setattr("kajitori.kit.packed_files.FILE_BYTES_MAX", 2000)
    with pytest.raises(lab.BadConfiguration, match="has more than"):
        load_trace(tmp_path, pack(JOBS.encode() * 50), columns=COLUMNS)


def test_a_workbook_is_rejected(tmp_path):
    with pytest.raises(lab.BadConfiguration, match="export it as CSV"):
        load_trace(tmp_path, zipped(b"<x/>", ("xl/workbook.xml", "xl/styles.xml")), columns=COLUMNS)


@pytest.mark.parametrize(
    ("content", "entry"),
    [
        ("a,0,1.5\nb,7,2\n", {}),
        ("a;0;1,5\nb;7;2,0\n", {}),
        ("run a, fast\t0\t1.5\nrun b, slow\t7\t2\n", {}),
        ("# name time cores\n  a   0  1.5\n  b   7  2\n", {}),
        ("a:0:1.5\nb:7:2\n", {"delimiter": ":"}),
        ("name,time,cores\na,0,1.5\nb,7,2\n", {"header": True}),
        ("a,0,1.5\nb,7,2\n", {"header": ["n", "t", "c"], "columns": {"arrival": "t", "cpu": "c"}}),
        ("name  time  cores\na  0  1.5\nb  7  2\n", {"columns": {"arrival": "time", "cpu": "cores"}}),
        ("t,r\n0,\"{'cpus': 1.5}\"\n7,\"{'cpus': 2, 'm': 1}\"\n", {"columns": {"arrival": "t", "cpu": "r.cpus"}}),
    ],
)
def test_layouts(tmp_path, content, entry):
    jobs = read_jobs(tmp_path, content, **{"columns": {"arrival": 2, "cpu": 3}} | entry)
    assert [(job.arrival_s, job.pods[0][0]) for job in jobs] == [(0, 1.5), (7, 2)]


@pytest.mark.parametrize(
    ("where", "names"),
    [
        ({"state": "completed"}, "a"),
        ({"state": ["CANCELLED*", "FAILED"]}, "bc"),
        ({"state": {"not": ["", "failed"]}}, "ab"),
        ({"cores": [1, 8.0]}, "ad"),
        ({"3": {"min": 2, "max": 4}}, "bc"),
        ({"at": {"min": "2024-01-03"}, "cores": {"not": 8}}, "c"),
        ({"took": {"max": "1h"}}, "ab"),
    ],
)
def test_where(tmp_path, where, names):
    experiment = load_trace(tmp_path, JOBS, columns=COLUMNS, where=where)
    jobs = jobs_of(experiment)
    assert ("".join(job.name for job in jobs), jobs[0].arrival_s) == (names, 0)
    assert f"skipped {4 - len(names)} of 4 rows: excluded by where." in experiment.notes[0]


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ({"where": {"state": "DONE"}}, "all rows were skipped: excluded by where.state"),
        ({"where": {"status": "DONE"}}, "no column status"),
        ({"where": {"at": {"min": 3}}}, "is a date: write the bounds"),
        ({"where": {"cores": {"least": 3}}}, "unknown field"),
        ({"columns": {"cpu": 9}}, "has no column 9"),
        ({"columns": {"cpu": 0}}, "the first column has the number 1"),
        ({"columns": {"start": "at"}}, "`start` needs the column `end`"),
        ({"timeZone": "Mars/Olympus"}, "must be a time zone"),
    ],
)
def test_a_wrong_option_is_rejected(tmp_path, entry, message):
    with pytest.raises(lab.BadConfiguration, match=message):
        load_trace(tmp_path, JOBS, **{"columns": COLUMNS} | entry)


def test_a_value_that_no_row_has_gets_a_note(tmp_path):
    experiment = load_trace(tmp_path, JOBS, columns=COLUMNS, where={"state": {"not": "FALED"}}, duration="1s")
    assert experiment.notes == ["t.csv: workload[0].where.state.not: no row has 'FALED' in the column state"]


def test_empty_and_replaced_cells(tmp_path):
    trace, columns = "cores,gpus\n>24,\n2,NaN\n4,1\n", {"cpu": "cores", "gpus": "gpus"}
    jobs = read_jobs(tmp_path, trace, columns=columns, empty={"gpus": 0}, replace={"cpu": {">24": 32}})
    assert [job.pods for job in jobs] == [[(32, 0, 0)], [(2, 0, 0)], [(4, 0, 1)]]


def test_invalid_rows_are_skipped_with_a_count(tmp_path):
    trace = "at,end,cores\n0,5,\n10,20,1\n30,25,1\n40,50\n50,60,\n60,70,2\n"
    entry = {"columns": {"arrival": "at", "end": "end", "cpu": "cores"}, "skipInvalid": True}
    experiment = load_trace(tmp_path, trace, **entry)
    assert [(job.arrival_s, job.pods[0][0]) for job in jobs_of(experiment)] == [(0, 1), (50, 2)]
    assert experiment.notes == [
        "t.csv: skipped 4 of 6 rows: wrong number of columns (1, first in line 5); "
        "cores is empty (2, first in line 2); "
        "end must be after the pod's start, by 10 years at most (1, first in line 4)"
    ]
    with pytest.raises(lab.BadConfiguration, match="thousands separator"):
        load_trace(tmp_path, trace + '70,80,"1,000"\n', **entry)
