"""`kajitori test --explore` and the pytest marker, with real processes.

With KAJITORI_EXPLORATIONS=N, all fault points of all operators are tried, and those of the corrected ones N times.
"""

import os
import shlex
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from kajitori.kit.system.processes import start_time
from tests.support import faulty_operators

pytestmark = pytest.mark.slow
PROGRAM = (sys.executable, "-I", "-S", faulty_operators.__file__)
TEST = (sys.executable, "-m", "kajitori", "test")
EXPLORATIONS = int(os.environ.get("KAJITORI_EXPLORATIONS", "0"))
BUGS = {
    "missing_secret": ("kill:create:secrets:tls:1", "missing: Secret default/internal-tls"),
    "leaked_claim": ("reject:delete:persistentvolumeclaims:data:1", "leaked: PersistentVolumeClaim default/data"),
    "unfinished_update": ("kill:patch:databases:db:1", 'Secret default/login: data.password is "<redacted, changed>"'),
    "skipped_restart": ("kill:patch:configmaps:db:1", 'Pod default/db: metadata.labels.size is "1", expected "2"'),
    "duplicate": ("lose:create:pods:*:1", "duplicate: Pod default/db-* (2 instead of 1)"),
    "stuck": ("reject:patch:databases:db:1", "Database default/db: status is absent"),
    "missed_deletion": ("miss:delete:databases:db:1", "leaked: PersistentVolumeClaim default/data"),
    "reused_name": ("miss:delete:databases:db:1", 'metadata.labels.owner is "<unknown uid>", expected "<uid>"'),
}


def run(*command, **options):
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    done = subprocess.run(command, text=True, check=False, **streams, **options)
    return done.returncode, done.stdout


def explore(name, version, *options):
    operator = shlex.join((*PROGRAM, version, name))
    return run(*TEST, "--explore", "--operator", operator, "--jobs=8", *options, "--", *PROGRAM, "test", name)


def find_failure(output, name):
    point, difference = BUGS[name]
    sections = output.partition("\nFAILED ")[2].split("\n\n")
    section = next((each for each in sections if point in each.split()), "")
    assert difference in section, output
    return section


@pytest.mark.parametrize("name", faulty_operators.STEPS)
def test_bug_is_found(name):
    only = [] if EXPLORATIONS or name == "missed_deletion" else [f"--fault-point={BUGS[name][0]}"]
    code, output = explore(name, "faulty", "--recovery=2", *only)
    find_failure(output, name)
    assert code == 1 and faulty_operators.PASSWORD not in output


@pytest.mark.parametrize("name", BUGS if EXPLORATIONS else ["skipped_restart"])
@pytest.mark.parametrize("repetition", range(EXPLORATIONS or 1))
def test_corrected_operator_gives_no_alarm(name, repetition):
    code, output = explore(name, "corrected")
    assert code == 0 and output.endswith(" passed, 0 failed, 0 not reached\n"), output


def test_printed_command_repeats_one_run():
    section = find_failure(explore("missing_secret", "faulty", "--recovery=2", "--faults=kill")[1], "missing_secret")
    code, output = run(sys.executable, "-m", *shlex.split(section.partition("Repeat: ")[2].splitlines()[0]))
    assert (
        code == 1
        and section.partition("  Output: ")[0] in output
        and output.endswith("0 passed, 1 failed, 0 not reached\n")
    )


def test_bug_is_found_and_explained_although_the_test_cleans_up(tmp_path):
    script = (
        f"{shlex.join(PROGRAM)} test missing_secret; kubectl wait --for=create secret/tls --timeout=60s;"
        "kubectl get secret tls -o jsonpath='the key is {.data.key}'; kubectl delete databases,secrets --all"
    )
    operator = shlex.join((*PROGRAM, "faulty", "missing_secret"))
    options = ("--recovery=1", f"--fault-point={BUGS['missing_secret'][0]}", f"--save-output={tmp_path}")
    code, output = run(*TEST, "--explore", "--operator", operator, *options, "--", "sh", "-c", script)
    section = find_failure(output, "missing_secret")
    assert code == 1 and "compared before the test's `delete databases db`" in section, output
    saved = Path(section.partition("  Output: ")[2].splitlines()[0])
    assert saved.is_relative_to(tmp_path) and "the key is <redacted>" in (saved / "test.log").read_text()


@pytest.mark.parametrize(("version", "expected_code"), [("faulty", 1), ("corrected", 0)])
def test_parent_is_deleted_while_the_operator_is_down(version, expected_code):
    point = "--fault-point=outage:create:persistentvolumeclaims:data:1"
    code, output = explore("missed_deletion", version, "--recovery=1", point)
    assert code == expected_code, output
    assert ("the user sent `delete databases db`.\n    leaked: PersistentVolumeClaim" in output) is bool(code)


def test_loss_that_needs_an_old_parent_and_current_children_is_found():
    program = (sys.executable, "-E", "-S", str(Path(faulty_operators.__file__).with_name("switching_operator.py")))
    options = (f"--setup-once={shlex.join(program)} setup", f"--operator={shlex.join(program)} operator")
    code, output = run(*TEST, "--explore", *options, "--fault-point=stale:delete:secrets:tls:1", "--", *program, "test")
    assert code == 1 and "lost: Secret default/tls was deleted by the operator's `delete secrets tls`" in output, output


OVERLOADED = """
import asyncio
from kajitori.cli.main import main
from kajitori.explore.runs import activity, run

activity.Activity.count_time = lambda _: asyncio.sleep(0)
run.START_S = 0.5
run.RECOVERIES_MAX = 0
main()
"""


def test_recording_ends_although_an_overloaded_machine_is_never_idle():
    options = ("--timeout=10", "--operator=kubectl get pods --watch")
    code, output = run(sys.executable, "-c", OVERLOADED, "test", "--explore", *options, "--", "true")
    assert code == 1, output
    assert "without any fault, the operator was not seen to finish within 10.5 s after the test\nThe waits" in output


def test_point_that_is_not_reached_does_not_pass():
    code, output = explore("stuck", "corrected", "--fault-point=kill:create:secrets:ca:2")
    assert code == 1 and "NOT REACHED kill:create:secrets:ca:2" in output


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("--explore -- true", "--explore needs --operator"),
        ("--operator x --faults kill -- true", "--faults needs --explore"),
        ("--webhook-port 9443 -- true", "--webhook-port needs --operator"),
        ("--operator x --etcd 1 -- true", "--operator cannot be combined"),
        ("--operator no-such-program -- true", "the operator exited with code 127"),
        ("--nodes 2 --operator x true", "--operator needs `--` before COMMAND"),
        ("--explore --operator x --containers -- true", "cannot be combined"),
        ("--explore --operator x --ignore status.phase -- true", "write KIND[/NAME][:FIELD]"),
        ("--explore --operator x --faults lag,slow -- true", "unknown fault 'slow'"),
        ("--explore --operator x --as manager -- true", "write NAMESPACE/NAME"),
        ("--explore --operator x --webhook-port 9443 --jobs 2 -- true", "cannot share a webhook port"),
        ("--explore --operator no-such-program -- true", "the operator exited with code 127"),
        ("--explore --operator x --setup 'sleep 600' --timeout 0.1 -- true", "did not end within the timeout"),
    ],
)
def test_mistake_is_reported(arguments, message):
    code, output = run(*TEST, *shlex.split(arguments))
    assert code and message in output


def test_without_explore_its_options_belong_to_the_command():
    assert run(*TEST, "echo", "--timeout=5s", "--ignore", "x") == (0, "--timeout=5s --ignore x\n")


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_children_of_the_operator_end_with_the_command(tmp_path, number):
    os.mkfifo(tmp_path / "pid")
    command = (*TEST, "--explore", "--jobs=1", "--operator", "sleep 3600 & echo $! > pid; wait", "--", "true")
    with subprocess.Popen(command, cwd=tmp_path) as process:
        pid = int((tmp_path / "pid").read_text())
        process.send_signal(number)
    deadline = time.monotonic() + 60
    while start_time(pid) is not None:
        assert time.monotonic() < deadline
        time.sleep(0.02)


MARKED = f"""
import pytest
pytest_plugins = ["kajitori.testing.fixtures"]

@pytest.mark.cluster(nodes=2)
@pytest.mark.explore(operator={[*PROGRAM, "faulty", "missing_secret"]}, recovery_s=2)
def test_secrets(cluster):
    assert len(cluster.all("node")) == 2
    cluster.run(*{PROGRAM}, "test", "missing_secret")
    cluster.until("secret", "tls", bool)

@pytest.mark.explore
def test_without_operator(cluster): ...
"""


def test_marker_explores_a_test(tmp_path):
    (tmp_path / "test_db.py").write_text(MARKED)
    option = f"--cluster-fault-point={BUGS['missing_secret'][0]}"
    environment = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    code, output = run(
        sys.executable, "-m", "pytest", "-p", "kajitori.testing.fixtures", option, cwd=tmp_path, env=environment
    )
    assert f"Repeat: pytest test_db.py::test_secrets {option}" in find_failure(output, "missing_secret")
    assert code == 1 and "test_secrets [1/1]" in output and "name the command of the operator" in output
