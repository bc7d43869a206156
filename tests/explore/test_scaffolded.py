"""Exploration of an operator with a cache, webhooks and a ServiceAccount, with real processes."""

import os
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support import faulty_operators

pytestmark = pytest.mark.slow
exhaustive = pytest.mark.skipif("KAJITORI_EXPLORATIONS" not in os.environ, reason="part of ./run exhaustive")
PROGRAM = shlex.join(
    (sys.executable, "-E", "-S", str(Path(faulty_operators.__file__).with_name("caching_operator.py")))
)


def command_for(bug, *options, then="true"):
    return [
        *(sys.executable, "-m", "kajitori", "test", "--explore", "--webhook-port=0", "--as=default/default"),
        *(f"--setup={PROGRAM} setup", f"--operator={PROGRAM} {bug}", '--ready=test -e "$KAJITORI_RUN_DIR/ready"'),
        *(*options, "--", "sh", "-c", f"{PROGRAM} test && {then}"),
    ]


def explore(*arguments, **options):
    done = subprocess.run(command_for(*arguments, **options), text=True, capture_output=True, check=False)
    return done.returncode, done.stderr + done.stdout


def test_correct_operator_passes_every_fault_and_its_permissions_are_listed():
    code, output = explore("correct", "--faults=all")
    assert code == 0, output
    assert (
        "\n\nDENIED list secrets in namespace default\nUNUSED Role manager in namespace default: pods: delete\n"
        in output
    )
    assert output.endswith("Fault points: 13 passed, 0 failed, 0 not reached\n"), output


@pytest.mark.parametrize("expected_code", [0, 3])
def test_operator_and_its_webhooks_run_without_exploration(tmp_path, expected_code):
    command = command_for("correct", f"--save-output={tmp_path}", then=f"echo tested && exit {expected_code}")
    command.remove("--explore")
    done = subprocess.run(command, text=True, capture_output=True, check=False)
    assert (done.returncode, done.stdout) == (expected_code, "tested\n"), done.stderr
    assert "DENIED list secrets" in done.stderr
    assert ("Last output of the operator" in done.stderr) is any(tmp_path.iterdir()) is bool(expected_code)


COUNTING_SERVERS = """
import gc
from kajitori.apiserver.server import ApiServer
from kajitori.explore.search import Search
from kajitori.cli.main import main

async def explore(search, original=Search.explore):
    report = await original(search)
    gc.collect()
    print("servers in memory:", sum(type(each) is ApiServer for each in gc.get_objects()))
    return report

Search.explore = explore
main()
"""


def test_runs_get_copies_of_one_setup_and_leave_no_cluster_in_memory(tmp_path):
    calls = tmp_path / "calls"
    once = f"--setup-once={PROGRAM} setup && kubectl run p --image=i && echo call >> {calls}"
    # The second `create` would fail if runs shared their objects.
    command = command_for("correct", once, "--setup=kubectl create configmap own", "--max-runs=2")
    command[1:3] = ("-c", COUNTING_SERVERS)
    done = subprocess.run(command, text=True, capture_output=True, check=False)
    assert "2 passed, 0 failed" in done.stdout, done.stderr + done.stdout
    assert calls.read_text() == "call\n"
    assert "servers in memory: 0" in done.stdout


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        (
            ["--setup-once=kubectl create secret generic s --from-literal=k=swordfish; echo it is swordfish; exit 3"],
            "exited with code 3\n  Last output of the setup:\n    secret/s created\n    it is ",
        ),
        (["--setup-once=sleep 600", "--timeout=0.1"], "did not end within the timeout of 0.1 s"),
    ],
)
def test_failed_shared_setup_ends_the_search_without_showing_secrets(options, expected):
    code, output = explore("correct", *options)
    assert code == 1 and expected in output and "swordfish" not in output, output


def test_lag_finds_an_operator_that_creates_too_many_pods_and_deletes_them_again():
    code, output = explore("deletes_surplus", "--faults=lag", "--idle=2")
    assert code == 1 and "FAILED lag:update:databases:db:1" in output and "surplus: Pod default/*" in output, output


@exhaustive
def test_outdated_reads_find_an_operator_that_trusts_its_cache():
    code, output = explore("trusts_cache", "--faults=conflict,lag,stale", "--recovery=1")
    assert code == 1 and output.count("duplicate: Pod default/db-*") == 1 and "4 failed" in output, output
    for fault in ("conflict", "lag", "stale"):
        assert f"{fault}:update:databases:db:1 FAILED" in output


@exhaustive
@pytest.mark.parametrize(
    ("bug", "fault", "problem"),
    [
        ("exits", "kill", "the operator keeps exiting"),
        ("loops", "kill", "the operator never stops writing: patch databases"),
        ("gives_up", "conflict", "status is absent"),
    ],
)
def test_operator_that_does_not_recover_fails(bug, fault, problem):
    code, output = explore(bug, f"--fault-point={fault}:update:databases:db:1", "--recovery=2")
    assert code == 1 and problem in output and "1 failed" in output, output


@exhaustive
@pytest.mark.parametrize(
    ("then", "expected_code", "verdict"),
    [
        ("true", 0, "1 passed"),
        ("kubectl wait database/db --for=jsonpath={.status.ready} --timeout=3s", 1, "0 not reached, 1 undecided"),
    ],
)
def test_late_retry_is_no_failure(then, expected_code, verdict):
    code, output = explore("retries_late", "--fault-point=reject:update:databases:db:1", then=then)
    assert code == expected_code and verdict in output, output


@exhaustive
def test_interrupted_search_prints_its_results():
    command = command_for("gives_up", "--jobs=1", "--recovery=1")
    with subprocess.Popen(command, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        next(line for line in process.stdout if line.startswith("[1/"))
        process.terminate()
        output = process.stdout.read()
    assert process.returncode == 130 and "FAILED kill:create:pods:*:1" in output and "(interrupted)" in output


@exhaustive
def test_missing_service_account_is_reported():
    code, output = explore("correct", "--as=default/absent")
    assert code and "create the ServiceAccount in --setup" in output


MARKED = f"""
import pytest

@pytest.mark.explore(
    setup_once={f"{PROGRAM} setup"!r}, operator={f"{PROGRAM} gives_up"!r},
    ready='test -e "$KAJITORI_RUN_DIR/ready"',
    faults=["conflict"], webhook_port=0, service_account="default/default", recovery_s=1,
)
def test_database(cluster):
    cluster.run(*{shlex.split(PROGRAM)}, "test")
"""


@exhaustive
def test_marker_has_the_same_options(tmp_path):
    (tmp_path / "test_db.py").write_text(MARKED)
    (tmp_path / "conftest.py").write_text('pytest_plugins = ["kajitori.testing.fixtures"]')
    done = subprocess.run((sys.executable, "-m", "pytest"), cwd=tmp_path, text=True, capture_output=True, check=False)
    assert done.returncode == 1 and "FAILED conflict:update:databases:db:1" in done.stdout, done.stdout
    assert "DENIED list secrets" in done.stdout and "kill:" not in done.stdout
