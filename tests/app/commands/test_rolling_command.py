"""The user's command of a rolling run, and the exit codes of `status` with several machines."""

import sys
from dataclasses import replace

import pytest

from kajitori.app.commands.machines import disagreements_of, machine_status
from kajitori.app.commands.rolling import execute
from kajitori.cli.machines_table import print_machines
from kajitori.cluster.reports import ClusterStatus
from kajitori.kit.clock import SystemClock
from kajitori.kit.errors import CommandError
from tests.support.machines import node, survey


async def test_only_a_single_word_goes_through_the_shell():
    count = (sys.executable, "-ISc", "import sys; sys.exit(len(sys.argv))")
    assert await execute([*count, "a b; exit 9"], SystemClock(), 60) == 2
    assert await execute(["exit 9"], SystemClock(), 60) == 9
    with pytest.raises(CommandError, match="cannot run no-such-program"):
        await execute(["no-such-program", "a"], SystemClock(), 60)
    with pytest.raises(CommandError, match="--command-timeout"):
        await execute([sys.executable, "-ISc", "import time; time.sleep(600)"], SystemClock(), 0)


def status(cluster):
    machines, found = list(map(machine_status, cluster.machines)), disagreements_of(cluster)
    return ClusterStatus(
        "/d", True, "https://a", "ok", [], {}, machine="server-2", machines=machines, disagreements=found
    )


@pytest.mark.parametrize(
    ("changed", "healthy", "all_healthy"),
    [
        (node("worker"), True, True),
        (node("worker", is_disk_full=True), True, False),
        (node("worker", reports=False), True, False),
        (node("server-3", holds_virtual_ip=True), True, False),
        (node("server-2", holds_virtual_ip=True), False, False),
        (node("server-2", version="0.1.0"), False, False),
    ],
)
def test_status_judges_this_machine_and_its_disagreements_or_all(changed, healthy, all_healthy):
    found = status(survey(changed))
    assert (found.healthy, found.all_healthy) == (healthy, all_healthy)
    assert not replace(found, machines=None).all_healthy


def test_a_silent_machine_shows_no_old_facts(capsys):
    found = status(survey(node("node-1", ready="Unknown", disk_free_percent=50)))
    print_machines(found.machines, found.disagreements)
    lines = [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]
    assert lines[1] == "node-1 unknown server 192.0.2.1 0.2.0 leader - - -"
    assert lines[-1] == "node-1: its node has stopped reporting"
