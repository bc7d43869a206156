"""`kajitori logs`, and its bundle for bug reports."""

import json
import re
import tarfile
from pathlib import Path

import pytest

from kajitori.app.commands import logs as module
from kajitori.app.commands.log_bundle import scrubbed, write_bundle
from kajitori.app.commands.logs import logs
from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.errors import CommandError
from tests.support.command_line import stopped_cluster


def at(second: int, text: str) -> str:
    return f"2026-01-01T00:00:0{second}.000Z I app: {text}\n"


@pytest.fixture
def layout(tmp_path: Path) -> Layout:
    layout = stopped_cluster(tmp_path / "data")
    (layout.logs / "apiserver.log.1").write_text(at(1, "first"))
    layout.log("apiserver").write_text(at(3, "third") + "  traceback\n")
    layout.log("controllers").write_text(at(2, "second") + at(4, "fourth"))
    (layout.logs / "node-1.err").write_text("ImportError")
    for name in ("audit", "audit-2026-01-01T00-00-00.000", "dns"):
        layout.log(name).write_text("of users\n")
    return layout


def test_logs_are_merged_by_time(layout: Layout) -> None:
    found = [(line.split()[0], line.split()[-1]) for line in logs(layout.root, "", tail=None, follow=False)]
    assert [text for _, text in found] == ["ImportError", "first", "second", "third", "traceback", "fourth"]
    assert found[4] == ("apiserver", "traceback")


@pytest.mark.parametrize(
    ("component", "tail", "lines"),
    [
        ("apiserver", 1, ["  traceback\n"]),
        ("scheduler", 1, [at(4, "fourth")]),
        ("audit", 5, ["of users\n"]),
        ("", 0, []),
    ],
)
def test_tail_of_one_log(layout: Layout, component: str, tail: int, lines: list[str]) -> None:
    assert list(logs(layout.root, component, tail=tail, follow=False)) == lines


def test_an_unknown_name_lists_the_logs(layout: Layout) -> None:
    with pytest.raises(CommandError, match="choose from apiserver, controllers, node-1"):
        next(logs(layout.root, "../pki/ca", tail=None, follow=False))


def test_following_loses_no_line_at_a_rotation(layout: Layout, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "POLL_S", 0)
    path, lines = layout.log("controllers"), logs(layout.root, "controllers", tail=1, follow=True)
    assert next(lines) == at(4, "fourth")
    with path.open("a") as file:
        file.write(at(5, "fifth"))
    path.rename(f"{path}.1")
    path.write_text(at(6, "sixth"))
    assert [next(lines), next(lines)] == [at(5, "fifth"), at(6, "sixth")]


def contents(archive: Path) -> dict[str, str]:
    with tarfile.open(archive) as bundle:
        return {each.name.partition("/")[2]: bundle.extractfile(each).read().decode() for each in bundle}


def test_a_bundle_has_logs_and_reports_but_no_keys(layout: Layout, tmp_path: Path) -> None:
    key, kubeconfig = (layout.pki / "ca.key").read_text(), layout.kubeconfig.read_text()
    layout.log("supervisor").write_text(f"{key}{kubeconfig}end\n")
    write_bundle(layout.root, tmp_path / "bundle.tar.gz")
    found = contents(tmp_path / "bundle.tar.gz")
    assert set(found) == {
        *(f"{name}.json" for name in ("version", "cluster", "status", "doctor", "certificates")),
        *(f"logs/{name}.log" for name in ("apiserver", "controllers", "node-1", "supervisor")),
    }
    assert json.loads(found["status.json"])["running"] is False
    assert all(json.loads(text) for name, text in found.items() if name.endswith(".json"))
    assert found["logs/supervisor.log"].endswith("end\n")
    assert not re.search(r"[\w+/]{40}", found["logs/supervisor.log"])
    assert (tmp_path / "bundle.tar.gz").stat().st_mode & 0o777 == 0o600
    with pytest.raises(CommandError, match="already exists"):
        write_bundle(layout.root, tmp_path / "bundle.tar.gz")


def test_a_bundle_has_no_audit_events(layout: Layout, tmp_path: Path) -> None:
    events = '{"kind":"Event","auditID":"1","user":{}}\n2026-01-01T00:00:00Z AUDIT: id="1" user="alice"\n'
    layout.log("supervisor").write_text(f"{events}end\n")
    write_bundle(layout.root, tmp_path / "bundle.tar.gz")
    assert contents(tmp_path / "bundle.tar.gz")["logs/supervisor.log"] == "end\n"


def test_a_broken_cluster_still_gets_a_bundle(layout: Layout, tmp_path: Path) -> None:
    layout.record.write_text("{")
    write_bundle(layout.root, tmp_path / "bundle.tar.gz")
    found = contents(tmp_path / "bundle.tar.gz")
    assert "cannot be used" in found["status.json"]
    assert "third" in found["logs/apiserver.log"]


@pytest.mark.parametrize(
    "line",
    [
        "Authorization: Bearer hunter2hunter2",
        "token abcdef.hunter2hunter2hu was rejected",
        "eyJhbGciOi.hunter2.c2ln",
        "pull via http://user:hunter2@proxy.test:3128",
        'GET "https://cdn.test/blob?X-Amz-Signature=hunter2": EOF',
        "kajitori join --key hunter2",
        "exec [mysql --password=hunter2]",
        "DB_PASSWORD='a hunter2'",
        '{"auth": "hunter2"}',
        r"patch {\"data\":{\"a\":\"hunter2\"}} failed",
        "-----BEGIN EC PRIVATE KEY-----\nhunter2",
    ],
)
def test_credentials_are_scrubbed(line: str) -> None:
    assert "hunter2" not in scrubbed(line)


def test_ordinary_lines_are_not_scrubbed() -> None:
    line = at(1, 'secret "db" not found; token: expired; https://10.0.0.1:6443/api kubernetes.default.svc')
    assert scrubbed(line) == line
