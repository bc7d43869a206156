"""The limit for the start of a sandbox. Each case has its own process, because the limit ends it."""

import re
import subprocess
import sys

from kajitori.cluster.sandbox.launch import LIMIT_S
from kajitori.cluster.sandbox.start_limit import START_S
from tests.support.programs import fake_programs

IMPORTS = """
import contextlib, os, signal, subprocess
from kajitori.cluster.sandbox import network
from kajitori.cluster.sandbox.start_limit import limiting_start
"""


def run(script):
    return subprocess.run((sys.executable, "-c", IMPORTS + script), capture_output=True, text=True, timeout=60)


def test_a_start_that_hangs_ends_the_process_and_names_the_program(tmp_path):
    # `read` returns when the process that waits for the program has ended.
    script = (
        "reader, writer = os.pipe(); os.dup2(reader, 0)\n"
        "with limiting_start(), contextlib.suppress(OSError): subprocess.run('nft', timeout=50)\n"
        "print('ready')"
    )
    with fake_programs(tmp_path, {"nft": "kill -ALRM $PPID; read -r line"}):
        done = run(script)
    assert (done.returncode, done.stdout) == (1, "")
    assert done.stderr == "gave up after 100 s of waiting for the program nft\n"


def test_a_start_that_hangs_without_a_program_names_its_step():
    done = run(
        "network.subprocess.run = lambda *_, **__: signal.raise_signal(signal.SIGALRM)\n"
        "with limiting_start(): network.apply_rules('')"
    )
    assert re.fullmatch(r"gave up after 100 s of waiting for the step at network.py:\d+\n", done.stderr)


def test_the_limit_ends_before_that_of_the_waiting_command_and_does_not_outlast_the_start():
    done = run(
        "with limiting_start(): print(signal.getitimer(signal.ITIMER_REAL)[0])\n"
        "print(signal.alarm(0), signal.getsignal(signal.SIGALRM) == signal.SIG_DFL)"
    )
    during_s, *after = done.stdout.split()
    assert 0 < float(during_s) <= START_S < LIMIT_S
    assert after == ["0", "True"]
