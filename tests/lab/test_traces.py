"""Trace files as people save them give the same pods, or an error with line and column."""

import pytest

from kajitori import lab
from tests.support.lab import simulated

ALIBABA = """\
name,cpu_milli,memory_mib,num_gpu,gpu_milli,gpu_spec,qos,pod_phase,creation_time,deletion_time,scheduled_time
late,6000,12288,1,460,V100|T4|T4,LS,Running,500,800,510
early,12000,16384,2,1000,,BE,Running,100,160,100
never,1000,0,0,0,,LS,Pending,200,230,
"""
NODES = "sn,cpu_milli,memory_mib,gpu,model\nold,64000,262144,2,P100\nnew,8000,262144,1,T4\n"


def pods_of(tmp_path, content, *columns, nodes=None, **entry):
    path = tmp_path / "pods.csv"
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    nodes = nodes or [{"count": 3, "cpu": 64, "gpus": 8, "gpuModel": "T4"}]
    pods = simulated({"nodes": nodes, "workload": [{"trace": str(path), **entry}]}).pods
    return list(zip(*(pods[column].tolist() for column in columns), strict=True))


@pytest.mark.parametrize(
    "saved",
    [
        ALIBABA,
        ALIBABA.replace(",", ";"),
        ALIBABA.replace(",", "\t").encode("utf-16"),
        "\ufeff" + ALIBABA.replace("\n", "\r\n").rstrip(),
        "Pods of März, exported\n\n" + ALIBABA,
        "sep=;\n" + ALIBABA.replace(",", " ; ").replace("\n", ";\n") + ";;;\n",
        ALIBABA.replace("cpu_milli,memory_mib", '"CPU Milli",MEMORY_MIB').replace("6000", "6000.0"),
    ],
)
def test_alibabas_trace_reads_the_same_however_it_was_saved(tmp_path, saved):
    columns = ("name", "cpu", "memory_bytes", "gpus", "submitted_s", "ended_s")
    assert pods_of(tmp_path, saved, *columns, format="alibaba-gpu") == [
        ("pod.early", 12, 16 * 2**30, 2, 0, 60),
        ("pod.never", 1, 0, 0, 100, 130),
        ("pod.late", 6, 12 * 2**30, 0.46, 400, 690),
    ]


@pytest.mark.parametrize(
    "columns",
    [{"start": "began", "end": "ended"}, {"start": "began", "duration": "took"}, {"end": "ended", "duration": "took"}],
)
def test_any_two_of_start_end_and_duration_give_the_times(tmp_path, columns):
    log = "began,ended,took\n50,150,100\n1050,1060,10\n"
    assert pods_of(tmp_path, log, "submitted_s", "ended_s", columns=columns, cpu=1) == [(0, 100), (1000, 1010)]


def test_a_node_list_has_models_that_pods_select(tmp_path):
    (tmp_path / "nodes.csv").write_text(NODES)
    nodes = [{"file": str(tmp_path / "nodes.csv"), "format": "alibaba-gpu"}]
    placed = dict(pods_of(tmp_path, ALIBABA, "name", "node", nodes=nodes, format="alibaba-gpu"))
    assert (placed["pod.early"], placed["pod.late"]) == ("old", "new")


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("12000", "many", r":3: column 2 \(cpu_milli\): 'many': must be a number"),
        ("12000", "", r":3: column 2 .* is empty"),
        ("12000", "-1", r":3: column 2 .* must not be negative"),
        ("12000", "NaN", r":3: column 2 .* must be a number"),
        ("12000", '"12,000"', r":3: column 2 .* thousands separator"),
        ("2,1000", "3,500", r":3: column 4 .* whole GPUs"),
        ("100,160", "100,90", r":3: column 10 .* after the pod's start"),
        (",BE,Running,100,160,100", "", r":3: column 7: the row has 6 columns"),
        ("early", '"early', r":3: .*quote"),
        ("never", "Total", r":4: column 1: .* totals"),
        ("num_gpu", "gpus", r":1: the header has no column num_gpu"),
        (ALIBABA, "", r":1: the file is empty"),
    ],
)
def test_a_bad_cell_is_named_with_line_and_column(tmp_path, old, new, message):
    with pytest.raises(lab.BadConfiguration, match=rf"pods\.csv{message}"):
        pods_of(tmp_path, ALIBABA.replace(old, new), "name", format="alibaba-gpu")


def test_philly_counts_in_minutes_and_large_jobs_are_gangs(tmp_path):
    trace = "job_id,user,num_gpu,submit_time,duration\n7,vc_b,12,3,20\n8,vc_a,1,1,30\n"
    assert pods_of(tmp_path, trace, "name", "tenant", "gpus", "submitted_s", "ended_s", format="philly") == [
        ("pod.8", "vc_a", 1, 0, 1800),
        ("pod.7.member-1", "vc_b", 8, 120, 1320),
        ("pod.7.member-2", "vc_b", 4, 120, 1320),
    ]


def test_any_csv_file_is_read_by_a_mapping(tmp_path):
    trace = (
        "Job;When;Cores;RAM;Took\nA b;2024-01-31 18:00:00;0,5;2;0:01:30\nA b;2024-01-31T19:00:10+01:00;250m;1,250;2h\n"
    )
    columns = {"name": "job", "arrival": "when", "cpu": "cores", "memory": "ram", "duration": "took"}
    wanted = ("name", "submitted_s", "cpu", "memory_bytes", "ended_s")
    assert pods_of(tmp_path, trace, *wanted, columns=columns, units={"memory": "1Gi"}) == [
        ("pod.a-b", 0, 0.5, 2 * 2**30, 90),
        ("pod.a-b.copy-2", 10, 0.25, 1.25 * 2**30, 7210),
    ]
    with pytest.raises(lab.BadConfiguration, match=r":2: column 4 .* give the column's unit"):
        pods_of(tmp_path, trace, "name", columns=columns)


@pytest.mark.parametrize(("percent", "count"), [("150%", 36), ("25%", 6)])
def test_a_trace_is_filled_or_cut_to_a_share_of_the_gpus(tmp_path, percent, count):
    trace = "id,gpus\n" + "".join(f"{number},1\n" for number in range(10))
    entry = {"columns": {"name": "id", "gpus": "gpus"}, "fillGpusTo": percent, "every": "1s", "shuffle": True}
    assert len(set(pods_of(tmp_path, trace, "name", **entry))) == count


@pytest.mark.parametrize(
    ("rows", "message"),
    [("1,ops\n2,Ops", ":3: column 2 .* spell each tenant in one way"), ("45322.75,a\n45323.5,a", ":2: .* spreadsheet")],
)
def test_ambiguous_cells_are_rejected(tmp_path, rows, message):
    with pytest.raises(lab.BadConfiguration, match=message):
        pods_of(tmp_path, f"at,team\n{rows}", "name", columns={"arrival": "at", "tenant": "team"})


def test_results_keep_the_names_of_the_trace(tmp_path):
    saved = "job,cores\n28.0,1\n学習,1\nTrain_A,1\n"
    assert pods_of(tmp_path, saved, "name", "trace_name", columns={"name": "job", "cpu": "cores"}) == [
        ("pod.28", "28"),
        ("pod.unnamed", "学習"),
        ("pod.train-a", "Train_A"),
    ]
