"""What `kajitori certificates` says, and its exit code."""

import json
from pathlib import Path

import pytest

from kajitori.app.commands import certificates as report
from kajitori.cluster.credentials.prepare import prepare
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from tests.support.command_line import kajitori

NOW_S = 1_800_000_000.0
DAY_S = 86_400.0


@pytest.fixture
def shown(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]):
    layout, record = Layout(tmp_path), ClusterRecord(nodes=1)
    prepare(layout, record, NOW_S)
    write_record(layout, record)

    def show(days: float, output: str = "text", *, running: bool = True) -> tuple[int, str]:
        monkeypatch.setattr(report, "is_running", lambda layout: running)
        monkeypatch.setattr(report.time, "time", lambda: NOW_S + days * DAY_S)
        return kajitori("certificates", "--data-dir", tmp_path, "-o", output), capsys.readouterr().out

    return show


def test_each_certificate_is_listed_with_its_renewer(shown) -> None:
    code, text = shown(0)
    rows = {line.split()[0]: line for line in text.splitlines()}
    assert code == 0
    assert "manual: kajitori certificates rotate-ca" in rows["pki/ca.crt"]
    assert "system:node:node-1" in rows["pki/kubelets/node-1.crt"]
    assert "automatic on 2027-" in rows["pki/apiserver.crt"]


def test_json_names_the_fault_of_each_certificate(shown) -> None:
    code, text = shown(366, "json")
    found = json.loads(text)
    faults = {Path(each["file"]).name: each["fault"] for each in found["certificates"]}
    assert (code, found["healthy"]) == (1, False)
    assert (faults["apiserver.crt"], faults["ca.crt"]) == ("ended", "")


def test_a_stopped_cluster_renews_its_certificates_when_it_starts(shown) -> None:
    code, text = shown(366, running=False)
    assert code == 0
    assert "by the next `kajitori up`" in text


def test_expiring_ca_is_reported_even_while_stopped(shown) -> None:
    code, text = shown(3640, running=False)
    assert code == 1
    assert "(expires soon)" in text
