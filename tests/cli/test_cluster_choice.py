"""Which cluster each command takes if it names none, for every set of clusters and every context of kubectl."""

import base64
import json
import shlex
from pathlib import Path

import pytest

from kajitori.app.commands.kubeconfig_merge import add_entries, cluster_id
from kajitori.cluster.datadir import known_clusters, locations
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import require_running
from kajitori.cluster.datadir.record import ClusterRecord, require_record, write_record
from kajitori.kit.errors import CommandError
from tests.cli.test_main import Recorded
from tests.cli.test_selection import COMMANDS, Target
from tests.support.command_line import kajitori
from tests.support.doubles import write_files

DEFAULT, KUBECTLS, REJECTED = "default", ".kube", None
"""The results: the default directory, kubectl's own configuration, and none."""

GROUPS = {
    "operates": "down, restart, kubectl get pods, kubeconfig, status, logs, backup, certificates, token create, "
    "token list, node list, node add, node exec, component stop, component start, image build, image load, image list, "
    "image save",
    "queries": "why, dashboard, history, mcp, rolling, lab snapshot",
    "destroys": "down --purge, restore --claim a/b, kubectl delete pod web, node remove, image remove, image prune, "
    "token delete, store rejoin, store force-new-cluster, certificates rotate-ca",
    "creates": "up, restore",
    "indifferent": "doctor, join, node run, apiserver, controllers, scheduler, simulator, etcd, switch, keepalived",
}
GROUP_OF = {line: group for group, lines in GROUPS.items() for line in lines.split(", ")}

DESPITE_BOOK = "although kubectl's current context is book; to use that, add `--name book`"
SITUATIONS = {
    # The clusters and kubectl's context: for each group, the result and a part of standard error.
    ("default", ""): dict.fromkeys(GROUPS, (DEFAULT, "")),
    ("default book", "default"): dict.fromkeys(GROUPS, (DEFAULT, "")),
    ("default book", "book"): dict.fromkeys(GROUPS, (DEFAULT, DESPITE_BOOK)),
    ("default", "work"): dict.fromkeys(GROUPS, (DEFAULT, "current context is work\n"))
    | {"queries": (DEFAULT, "current context is work; to use that, add `--kubeconfig ")},
    ("book", ""): {
        "operates": ("book", "using the cluster book, which is your only one"),
        "queries": ("book", "using the cluster book, which is your only one"),
        "destroys": (REJECTED, "choose one of yours with `--name book`"),
        "creates": (DEFAULT, "using a new cluster"),
    },
    ("book dev", "dev"): {
        "operates": ("dev", "using the cluster dev, which is kubectl's current context"),
        "queries": (KUBECTLS, ""),
        "destroys": (REJECTED, "choose one of yours with `--name book`, `--name dev`"),
        "creates": (DEFAULT, "add `--name book`, `--name dev`"),
    },
    ("book", "work"): {
        "operates": ("book", "your only one"),
        "queries": (KUBECTLS, ""),
        "destroys": (REJECTED, "`--name book`"),
        "creates": (DEFAULT, "`--name book`"),
    },
    ("book dev", "work"): {
        "operates": (DEFAULT, ""),  # its own error then lists the clusters
        "queries": (KUBECTLS, ""),
        "destroys": (REJECTED, "`--name book`, `--name dev`"),
        "creates": (DEFAULT, "`--name book`, `--name dev`"),
    },
}


def kubeconfig_of(name):
    cluster = {"server": "https://127.0.0.1:1", "certificate-authority-data": base64.b64encode(name.encode()).decode()}
    return {
        "clusters": [{"name": "own", "cluster": cluster}],
        "users": [{"name": "own", "user": {}}],
        "contexts": [{"name": name, "context": {"cluster": "own", "user": "own"}}],
        "current-context": name,
    }


@pytest.fixture
def arrange(tmp_path, monkeypatch):
    """Returns a function that creates clusters and sets kubectl's context, in a new home directory."""
    monkeypatch.chdir(tmp_path)
    Path("file").touch()
    for name in ("KUBECONFIG", "KAJITORI_NAME", "KAJITORI_DATA_DIR", "KAJITORI_CLUSTERS_DIR"):
        monkeypatch.delenv(name, raising=False)

    def arrange(clusters, context):
        home = tmp_path / f"{clusters}-{context}".replace(" ", "-")
        monkeypatch.setattr(Path, "home", lambda: home)
        for module in (locations, known_clusters):
            monkeypatch.setattr(module, "usual_data_dir", lambda: home / DEFAULT)
        for name in clusters.split():
            root = home / DEFAULT if name == DEFAULT else home / "default-clusters" / name
            write_files(root, {"cluster.json": "{}", "kubeconfig": json.dumps(kubeconfig_of(name)), "pki/ca.crt": name})
        if context:
            write_files(home, {".kube/config": json.dumps(kubeconfig_of(context))})
        return home

    return arrange


def run(line):
    command = next(each for each in sorted(COMMANDS, key=len, reverse=True) if f"{line} ".startswith(f"{each} "))
    target = Target()
    kajitori(*shlex.split(f"{line} {COMMANDS[command]}"), fake=target)
    return target.cluster


def test_every_command_is_in_the_table():
    assert {each for each in COMMANDS if not any(f"{line} ".startswith(f"{each} ") for line in GROUP_OF)} == set()


@pytest.mark.sweep
@pytest.mark.parametrize("line", GROUP_OF)
def test_a_command_that_names_no_cluster(arrange, capsys, line):
    group = GROUP_OF[line]
    for situation, results in SITUATIONS.items():
        arrange(*situation)
        cluster, remark = (DEFAULT, "") if group == "indifferent" else results[group]
        assert run(line) == cluster, situation
        said = capsys.readouterr().err
        assert remark in said if remark else "using" not in said, situation


def test_a_named_cluster_and_a_variable_get_no_remark(arrange, monkeypatch, capsys):
    home = arrange("default book dev", "book")
    assert run("status --name dev") == "dev"
    monkeypatch.setenv("KAJITORI_DATA_DIR", str(home / "absent"))
    assert run("status") == "absent" and not capsys.readouterr().err


def test_what_finds_a_cluster_through_kubeconfig_keeps_it(arrange, monkeypatch, capsys):
    home = arrange("book", "work")
    monkeypatch.setenv("KUBECONFIG", str(home / ".kube/config"))
    assert (run("why"), run("kubectl delete pod web")) == (KUBECTLS, DEFAULT)  # the latter then keeps the variable
    assert not capsys.readouterr().err


def test_a_merged_context_tells_a_restored_copy_from_its_original(arrange):
    home = arrange("book copy", "book")
    write_files(copy := home / "default-clusters/copy", {"pki/ca.crt": "book"})
    add_entries(merged := {"current-context": "mine"}, kubeconfig_of("book"), "mine", cluster_id(copy))
    write_files(home, {".kube/config": json.dumps(merged)})
    assert run("status") == "copy"


def test_kubectl_takes_no_cluster_that_it_does_not_need_and_none_to_prune(arrange, capsys):
    arrange("book", "work")
    for line in ("--kubeconfig file delete pod web", "config use-context home", "delete --help"):
        assert run(f"kubectl {line}") == DEFAULT and not capsys.readouterr().err
    assert (run("kubectl auth can-i delete pods"), run("kubectl apply --prune=true -f file")) == ("book", REJECTED)


def test_a_cluster_whose_objects_are_in_memory_is_stopped_only_by_name(arrange):
    write_record(Layout(arrange("book", "") / "default-clusters/book"), ClusterRecord(store="memory"))
    assert [run(each) for each in ("down", "restart", "status", "down --name book")] == [REJECTED] * 2 + ["book"] * 2


def test_an_invalid_kubeconfig_stops_no_command(arrange):
    write_files(arrange("default book", ""), {".kube/config": "{"})
    assert run("status") == DEFAULT


def test_no_message_advises_up_without_the_clusters_that_exist(arrange):
    home = arrange("book dev", "")
    with pytest.raises(CommandError, match="with `--name book`, `--name dev`, or create another with `kajitori up`"):
        require_record(Layout(home / DEFAULT))
    with pytest.raises(CommandError, match="start it with `kajitori up --name dev`"):
        require_running(Layout(home / "default-clusters/dev"))
    with pytest.raises(CommandError, match="create another with `kajitori up --name absent`"):
        require_record(Layout(home / "default-clusters/absent"))


@pytest.mark.parametrize(
    ("options", "message", "addition"),
    [
        ("--name dev", "run `kajitori down --purge`", " (commands on this machine need `--name dev`)"),
        ("--name dev", "run `kajitori down`:\nsecond line", "\n(commands on this machine need `--name dev`)"),
        ("--name dev", "`kajitori down`, `kajitori up --name dev`", " (commands on this machine need `--name dev`)"),
        ("--data-dir /srv/absent", "run `kajitori down`", " (commands on this machine need `--data-dir /srv/absent`)"),
        ("--name dev", "run `kajitori down` (commands on this machine need `--name dev`)", ""),
        ("--name dev", "run `kajitori up --name dev`", ""),
        ("--name dev", "run `kajitori test`, `kajitori kubectl get nodes` or `kajitori token create`", ""),
        ("", "run `kajitori down --purge`", ""),
    ],
)
def test_the_advice_of_an_error_does_not_lead_to_another_cluster(arrange, capsys, options, message, addition):
    arrange("default dev", "")
    assert kajitori("node", "list", *options.split(), fake=Recorded(message)) == 1
    assert capsys.readouterr().err == f"kajitori: {message}{addition}\n"


def test_advice_names_only_the_cluster_that_the_command_used(arrange, monkeypatch, capsys):
    arrange("default book dev", "")
    failing = Recorded("run `kajitori restart`")
    assert kajitori("kubeconfig", "--name", "dev", fake=failing) == 1
    assert "need `--name dev`" in capsys.readouterr().err
    monkeypatch.setenv("KAJITORI_NAME", "book")
    assert kajitori("history", "--kubeconfig", "file", "pod/web", fake=failing) != 0
    assert capsys.readouterr().err == "kajitori: run `kajitori restart`\n"


@pytest.mark.parametrize("line", ["token list", "certificates rotate-ca", "node list"])
def test_a_group_leaves_the_choice_to_its_subcommand(arrange, capsys, line):
    arrange("default book dev", "book")
    assert run(f"{line} --name dev") == "dev"
    assert "using" not in capsys.readouterr().err
    assert run(line) == DEFAULT
    assert capsys.readouterr().err.count(DESPITE_BOOK) == 1
