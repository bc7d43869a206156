"""The supervisor's work around its components: locks, signals, and the cleanup at its end."""

import asyncio
import os
import re
import signal
from types import SimpleNamespace
from unittest.mock import ANY, AsyncMock, Mock, call

import pytest

from kajitori.cluster.datadir import locks
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import hold_pod_stop, host_holder, is_running, lock_data_dir
from kajitori.cluster.datadir.record import ClusterRecord, require_record, write_record
from kajitori.cluster.supervisor import final_stop, program
from kajitori.cluster.supervisor.program import main
from kajitori.cluster.supervisor.supervise import StartLimits
from kajitori.cluster.supervisor.systemd import STOP_SCOPE
from tests.support.doubles import reroot, stub, write_files


@pytest.fixture
def world(tmp_path, monkeypatch):
    layout, supervisor = Layout(tmp_path), Mock(failure="", run=AsyncMock())
    write_record(layout, ClusterRecord(nodes=1))
    reroot(monkeypatch, program, write_files(tmp_path, {"proc/self/oom_score_adj": "0"}))
    monkeypatch.setattr(locks, "HOST_LOCK", tmp_path / "host.lock")
    monkeypatch.delenv("NOTIFY_SOCKET", raising=False)
    world = SimpleNamespace(
        layout=layout, supervisor=supervisor, made=stub(monkeypatch, program, "Supervisor", supervisor)
    )
    for name in ("enter_own_scope", "import_shared", "machine_is_stopping", "open_as_many_files_as_allowed"):
        setattr(world, name, stub(monkeypatch, program, name))
    for name in ("log", "signals"):
        setattr(world, name, Mock())
        monkeypatch.setattr(program, name, getattr(world, name))
    world.subprocess = Mock()
    monkeypatch.setattr(Layout, "runtime", tmp_path / "run")
    monkeypatch.setattr(final_stop, "subprocess", world.subprocess)

    def run(options=""):
        monkeypatch.setattr("sys.argv", ["supervisor", str(tmp_path), *options.split()])
        with pytest.raises(SystemExit) as ending:
            main()
        return ending.value.code

    world.run = run
    return world


@pytest.mark.parametrize("option", ["", "--foreground", "--service"])
def test_locks_and_pids_last_as_long_as_the_cluster(world, tmp_path, option):
    def pids():
        return {path.suffix: int(path.read_text()) for path in tmp_path.glob("supervisor.*")}

    def check():
        assert is_running(world.layout) and host_holder() and not list(tmp_path.glob("parts/*"))
        assert pids() == dict.fromkeys([".pid", *[".foreground"] * (option == "--foreground")], os.getpid())

    write_files(tmp_path, {"supervisor.foreground": "1", "parts/scheduler@controllers.stopped": ""})
    world.supervisor.run.side_effect = check
    assert (world.run(option), pids(), is_running(world.layout), host_holder()) == (0, {}, False, None)
    assert world.enter_own_scope.mock_calls == [call(tmp_path)] * (not option)
    assert (STOP_SCOPE in world.signals.on_signal.call_args.args[0]) == (not option), "a terminal sends it on a resize"
    assert (tmp_path / "proc/self/oom_score_adj").read_text() == "-997"
    assert world.log.mock_calls == [
        call.configure(file=tmp_path / "logs/supervisor.log"),
        call.set_level(ClusterRecord().log_level),
    ]


@pytest.mark.parametrize(
    ("option", "awaited"), [("", {"apiserver", "etcd"}), ("--wait", {"apiserver", "controllers", "node-1"})]
)
def test_a_start_needs_only_the_api_unless_it_waits(world, option, awaited):
    world.run(option)
    world.made.assert_called_once_with(world.layout, require_record(world.layout), ANY, StartLimits(frozenset(awaited)))


@pytest.mark.parametrize(
    ("option", "failure", "is_shutdown", "command"),
    [
        ("", "", False, ""),
        ("", "why", False, "kajitori down --data-dir"),
        ("--foreground", "", False, "kajitori down --data-dir"),
        ("--adopting", "why", False, ""),
        ("--service", "why", False, ""),
        ("--service", "", True, "kajitori.cluster.nodes.power_off"),
    ],
)
def test_containers_that_ran_before_survive_all_but_a_shutdown(world, tmp_path, option, failure, is_shutdown, command):
    world.supervisor.failure, world.machine_is_stopping.return_value = failure, is_shutdown
    assert world.run(option) == bool(failure)
    assert commands_of(world) == [f"{command} {tmp_path}"] * bool(command)


def commands_of(world):
    return [" ".join(each.args[0]).partition(" -m ")[2] for each in world.subprocess.method_calls]


@pytest.mark.parametrize(
    ("deleted", "stops"), [(["supervisor.foreground"], 0), (["supervisor.foreground", "cluster.json"], 1)]
)
def test_in_the_foreground_containers_are_left_to_a_command_that_stops_the_supervisor(world, tmp_path, deleted, stops):
    world.supervisor.run.side_effect = lambda: [(tmp_path / name).unlink() for name in deleted]
    assert (world.run("--foreground"), len(commands_of(world))) == (0, stops)


@pytest.mark.parametrize(
    ("names", "option"),
    [
        ("INT", ""),
        ("TERM TERM HUP", ""),
        ("USR2 INT", ""),
        ("INT INT", " --grace-period=0"),
        ("TERM INT", " --grace-period=0"),
    ],
)
def test_only_a_second_interrupt_skips_the_grace_periods(world, tmp_path, names, option):
    def send():
        for name in names.split():
            world.signals.on_signal.call_args.args[1](signal.Signals[f"SIG{name}"])

    world.supervisor.run.side_effect = send
    assert world.run("--foreground") == 0
    assert commands_of(world) == [f"kajitori down --data-dir {tmp_path}{option}"]


def test_an_interrupt_during_the_grace_periods_ends_them(world):
    graceful, before = Mock(wait=lambda: signal.raise_signal(signal.SIGINT) or -15), signal.getsignal(signal.SIGINT)
    world.subprocess.Popen.side_effect = [graceful, Mock()]
    assert world.run("--foreground") == 0 and graceful.terminate.called
    assert [each.endswith("--grace-period=0") for each in commands_of(world)] == [False, True]
    assert signal.getsignal(signal.SIGINT) == before


@pytest.mark.parametrize(
    ("option", "afterwards"), [("--service", "--only=nodes"), ("--foreground", "--grace-period=0")]
)
def test_a_shutdown_and_ctrl_c_stop_the_pods_before_the_api(world, option, afterwards):
    async def stop():
        for _ in range(2):
            world.signals.on_signal.call_args.args[1](signal.SIGTERM)
        (ordered,) = world.supervisor.stop_api_last.mock_calls
        await ordered.args[0]()
        assert len(commands_of(world)) == 1 and not world.supervisor.stop.called

    world.machine_is_stopping.return_value = option == "--service"
    world.subprocess.Popen.return_value.wait.return_value = 0
    world.supervisor.run.side_effect = stop
    assert world.run(option) == 0
    assert [each.split()[-1] for each in commands_of(world)] == ["--only=pods", afterwards]


def test_the_api_waits_for_a_down_only_while_that_holds_its_lock(world):
    async def stop():
        with hold_pod_stop(world.layout):
            world.signals.on_signal.call_args.args[1](signal.SIGTERM)
            waiting = asyncio.ensure_future(world.supervisor.stop_api_last.call_args.args[0]())
            await asyncio.sleep(0)
            assert not waiting.done()
        await waiting

    world.supervisor.run.side_effect = stop
    assert (world.run(), commands_of(world), list(world.layout.runtime.iterdir())) == (0, [], [])


def test_signals_stop_reload_and_renew(world):
    def send():
        for number in (signal.SIGTERM, signal.SIGUSR1, signal.SIGUSR2):
            world.signals.on_signal.call_args.args[1](number)

    world.supervisor.run.side_effect = send
    world.run()
    assert world.supervisor.mock_calls[-3:] == [
        call.stop(),
        call.follow(require_record(world.layout)),
        call.certificates.check_now(),
    ]


def test_a_second_supervisor_reports_to_its_up_and_stops_nothing(world, tmp_path, monkeypatch):
    with (tmp_path / "pipe").open("w") as pipe, os.fdopen(lock_data_dir(world.layout)):
        monkeypatch.setenv("KAJITORI_NOTIFY_FD", str(pipe.fileno()))
        assert world.run() == 1
    assert re.match("failed .*already running", (tmp_path / "pipe").read_text()) and not world.subprocess.mock_calls
