"""What `--from` rejects. `tests/portable/test_copy.py` runs the commands."""

import pytest

from kajitori.app.commands.copying import without_webhooks
from kajitori.app.commands.options import UpOptions
from kajitori.app.commands.preflight import check_start
from kajitori.app.commands.up import record_of
from kajitori.app.test_cluster.requests import UNDISTURBED_KUBECONFIG
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, require_record, write_record
from kajitori.kit.errors import CommandError
from tests.support.clone import DUMP
from tests.support.command_line import kajitori, stopped_cluster
from tools.harness.ports import free_port


@pytest.fixture(autouse=True)
def _no_other_cluster(monkeypatch, tmp_path):
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
    monkeypatch.setenv("KAJITORI_DATA_DIR", str(tmp_path / "data"))


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (("up", f"--from={DUMP}", "--nodes=1"), "cannot have real nodes"),
        (("up", f"--from={DUMP}", "--store=memory"), "a copy is kept in SQLite"),
        (("up", "--from=prod"), "there is no such file, and it is not a usable context"),
        (("up", "--from="), "name a context or a file"),
        (("test", "--mount=/a:/a", "true"), "--mount needs --containers"),
        (("test", f"--from={DUMP}", "--containers", "true"), "cannot have real nodes"),
    ],
)
def test_a_rejected_copy_leaves_nothing_behind(tmp_path, capsys, arguments, message):
    assert kajitori(*arguments, f"--port={free_port()}") != 0
    assert message in capsys.readouterr().err
    assert list(tmp_path.iterdir()) == []


def test_a_copy_is_not_mixed_with_an_existing_cluster(tmp_path, capsys):
    (tmp_path / "data").mkdir()
    layout = stopped_cluster(tmp_path / "data")
    assert kajitori("up", f"--from={DUMP}") == 1
    assert "--from needs a new cluster" in capsys.readouterr().err
    assert not require_record(layout).is_copy


@pytest.mark.parametrize(("files", "message"), [(1, "cannot have real nodes"), (0, "incomplete"), (2, "incomplete")])
def test_a_stored_copy_starts_neither_with_real_nodes_nor_half_written(tmp_path, files, message):
    (layout := Layout(tmp_path / "data")).root.mkdir()
    write_record(layout, ClusterRecord(nodes=0, is_copy=True))
    for path in (layout.store, layout.unfinished_copy)[:files]:
        path.touch()
    record = record_of(UpOptions(data_dir=layout.root, given={"nodes": 1}), require_record(layout))
    with pytest.raises(CommandError, match=message):
        check_start(layout, record)


@pytest.mark.parametrize("command", ["node add", "token create", "token create --control-plane", "token list"])
def test_a_copy_says_how_it_gets_nodes(tmp_path, capsys, command):
    (layout := Layout(tmp_path / "data")).root.mkdir()
    (layout.root / UNDISTURBED_KUBECONFIG).touch()
    assert kajitori(*command.split()) == 1
    assert "run `kajitori test` again with --nodes" in capsys.readouterr().err
    write_record(layout, ClusterRecord(nodes=0, is_copy=True))
    layout.sandbox.root.mkdir()
    assert kajitori(*command.split()) == 1
    assert "`kajitori up --simulated-nodes N`" in capsys.readouterr().err


def test_webhook_plugins_are_off_unless_they_are_enabled_by_name():
    given = ("--enable-admission-plugins=MutatingAdmissionWebhook", "--disable-admission-plugins=LimitRanger")
    assert without_webhooks(given) == (given[0], "--disable-admission-plugins=LimitRanger,ValidatingAdmissionWebhook")
