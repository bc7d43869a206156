"""The control socket, with a real server and real commands but without namespaces."""

import asyncio
import errno
import fcntl
import itertools
import os
import signal
import socket
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.cluster.sandbox import cluster_ports, entry, launch, server
from kajitori.cluster.sandbox.cluster_ports import publish_ports, with_free_ports
from kajitori.cluster.sandbox.control import connect, host_socket, receive, send
from kajitori.cluster.sandbox.entry import run_inside
from kajitori.cluster.sandbox.launch import connect_or_start, wait_for_end
from kajitori.cluster.sandbox.server import Server
from kajitori.kit import waiting
from kajitori.kit.errors import CommandError
from tests.support.doubles import reroot, running, stub, write_files


@pytest.fixture
def layout(tmp_path):
    return Layout(write_files(tmp_path / "data", {".sandbox/lock": ""}))


@pytest.fixture
def serve(layout, tmp_path, monkeypatch):
    """Runs a client in a thread. Returns its result, and whether the sandbox has ended. Commands are scripts."""
    reroot(monkeypatch, server, write_files(tmp_path, {"proc/1/a": "", "proc/77/a": "", "proc/self/a": ""}))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(entry, "module_command", lambda module, script: ["/bin/sh", "-c", script, module])
    monkeypatch.setattr(entry, "_PASSED_ON", ())  # only the main thread can handle signals
    monkeypatch.setattr("fcntl.DN_DELETE", 0)  # SIGIO would end pytest when it deletes the directory
    children, spawn, wait = [], os.posix_spawn, os.waitpid

    def spawn_child(*arguments, **options):
        children.append(spawn(*arguments, **options))
        return children[-1]

    # The server must not reap the children of other tests.
    monkeypatch.setattr("os.posix_spawn", spawn_child)
    monkeypatch.setattr("os.waitpid", lambda pid, flags: wait(children[-1] if children and pid == -1 else 1, flags))

    async def run(client):
        with socket.socket(socket.AF_UNIX) as listener, ThreadPoolExecutor(1) as host:
            listener.bind("data/.sandbox/control.sock")
            listener.listen()
            async with running(Server(layout.sandbox, tmp_path / "clusters", host, host, -1, -1).run(listener)) as (
                task,
            ):
                try:
                    return await asyncio.to_thread(client), task.done()
                finally:
                    asyncio.get_running_loop().remove_reader(listener)

    socket.setdefaulttimeout(60)
    yield lambda client: asyncio.run(run(client))
    socket.setdefaulttimeout(None)


def inside(layout, script, **options):
    return run_inside(connect_or_start(layout, Path("/clusters")), layout, Path("/clusters"), [script], **options)


def test_a_command_has_the_callers_streams_directory_and_environment(serve, layout, tmp_path, monkeypatch, capfd):
    monkeypatch.setenv("KAJITORI_NAME", "it would select another cluster")
    monkeypatch.setenv("OWN", "kept")
    script = "echo $0 $(pwd) $OWN $KAJITORI_NAME $KAJITORI_DATA_DIR $KAJITORI_CLUSTERS_DIR; echo error >&2"
    assert serve(lambda: inside(layout, script)) == (0, False)
    assert capfd.readouterr() == (f"kajitori {tmp_path} kept {layout.root} /clusters\n", "error\n")


@pytest.mark.parametrize(("script", "code"), [("exit 0", 0), ("exit 3", 3), ("kill -PIPE $$", 128 + 13)])
def test_down_ends_the_sandbox_only_if_it_succeeds(serve, layout, script, code):
    assert serve(lambda: inside(layout, script, stops=True)) == (code, code == 0)


@pytest.mark.parametrize("script", ["rm -r proc/77", "rm data/.sandbox/control.sock"])
def test_a_sandbox_without_processes_or_without_its_socket_ends(serve, layout, script):
    assert serve(lambda: inside(layout, script)) == (0, True)


def test_an_ending_sandbox_accepts_no_command(serve, layout):
    assert serve(lambda: [inside(layout, "true", stops=True), inside(layout, "true")]) == ([0, None], True)


def test_a_command_that_cannot_start_is_reported(serve, layout, monkeypatch):
    monkeypatch.setattr(entry, "module_command", lambda *_: ["/missing"])
    with pytest.raises(CommandError, match="No such file"):
        serve(lambda: inside(layout, ""))


def test_an_unexpected_exception_is_reported_and_not_taken_for_an_ending_sandbox(serve, layout, monkeypatch):
    stub(monkeypatch, server, "_spawn", effect=NotImplementedError("unavailable"))
    with pytest.raises(CommandError, match=r"NotImplementedError: unavailable \(see .*sandbox.log"):
        serve(lambda: inside(layout, ""))


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_a_command_gets_its_clients_signals_and_a_hangup_at_its_end(serve, layout, number):
    def client():
        command = {"run": ["/bin/sleep", "60"], "environment": {}, "directory": "/", "umask": 0o22, "stops": False}
        with connect(layout.sandbox) as connection:
            send(connection, command | {"descriptors": []})
            assert receive(connection) == ({"started": True}, [])
            if number == signal.SIGHUP:
                connection.shutdown(socket.SHUT_WR)
            else:
                send(connection, {"signal": number})
            return receive(connection)[0]

    assert serve(client)[0] == {"exit": -number, "ending": False}


def test_a_client_gets_a_socket_of_the_host(serve, layout):
    with serve(lambda: host_socket(layout.sandbox, socket.AF_INET, socket.SOCK_DGRAM))[0] as made:
        assert (made.family, made.type, made.get_inheritable()) == (socket.AF_INET, socket.SOCK_DGRAM, False)


def test_a_failed_request_raises_with_the_reason(serve, layout):
    with pytest.raises(OSError, match="does not respond"):
        host_socket(layout.sandbox, 9999, 1)
    with pytest.raises(OSError, match="not supported"):
        serve(lambda: host_socket(layout.sandbox, 9999, 1))


def test_published_ports_lead_to_their_nodes(serve, layout):
    serve(lambda: publish_ports(layout, ClusterRecord(nodes=2, publish=("0:80", "0:53/udp@node-2"))))
    forwards = layout.sandbox.forwards()
    assert {(each.protocol, each.address, each.port) for each in forwards} == {
        ("TCP", "10.89.0.1", 80),
        ("UDP", "10.89.0.2", 53),
    }
    assert all(each.host_port >= 19000 and each.host_address == "" for each in forwards)


def test_a_cluster_avoids_the_ports_of_stopped_clusters_and_its_published_ones(serve, layout, tmp_path, monkeypatch):
    stub(monkeypatch, cluster_ports, "this_sandbox", True)
    clusters = write_files(tmp_path / "clusters", {"broken/cluster.json": "{", "stopped/lock": ""})
    write_record(Layout(clusters / "stopped"), ClusterRecord(port=16443))
    record, _ = serve(lambda: with_free_ports(layout, ClusterRecord(nodes=1, publish=("18080:1",)), (), clusters))
    assert 16443 < record.port < 18080 < record.http_port < 18443 <= record.https_port
    assert {(each.address, each.port) for each in layout.sandbox.forwards()} == {
        ("127.0.0.1", port) for port in (record.port, record.http_port, record.https_port)
    }


@pytest.mark.parametrize("option", ["--publish", "--http-port"])
def test_a_chosen_port_that_is_taken_is_an_error(serve, layout, tmp_path, monkeypatch, option):
    stub(monkeypatch, cluster_ports, "this_sandbox", True)
    with socket.create_server(("127.0.0.1", 0)) as taken, pytest.raises(CommandError, match=option) as error:
        port = taken.getsockname()[1]
        record = ClusterRecord(nodes=1, http_port=port, publish=(f"{port}:80",))
        if option == "--publish":
            serve(lambda: publish_ports(layout, record))
        serve(lambda: with_free_ports(layout, record, ["http_port"], tmp_path / "clusters"))
    assert error.match(f"{port}.*in use") and "sysctl" not in str(error.value)


@pytest.mark.parametrize(
    ("data", "reason"), [(b"\0\0", "ended"), (b"\0\0\0\2{", "ended"), (b"\0\x40\0\1", "more than")]
)
def test_a_truncated_or_oversized_message_is_rejected(data, reason):
    near, far = socket.socketpair()
    with near:
        near.sendall(data)
    with far, pytest.raises(ConnectionError, match=reason):
        receive(far)


def test_a_sandbox_that_holds_its_lock_is_not_started_twice(layout, tmp_path, monkeypatch):
    for module in (launch, waiting):
        monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=itertools.count().__next__, sleep=float))
    start = stub(monkeypatch, launch, "_start")
    with layout.sandbox.lock.open() as own:
        with layout.sandbox.lock.open() as held:
            fcntl.flock(held, fcntl.LOCK_EX)
            with pytest.raises(CommandError, match="waiting for the sandbox"):
                connect_or_start(layout, tmp_path)
            assert not start.called and not wait_for_end(own.fileno())
        assert wait_for_end(own.fileno())


@pytest.mark.parametrize("cluster_exists", [False, True])
def test_a_sandbox_that_hangs_while_it_starts_ends_the_wait(layout, tmp_path, monkeypatch, cluster_exists):
    kept = []
    if cluster_exists:
        write_record(layout, ClusterRecord())
    monkeypatch.setattr(launch, "LIMIT_S", 0.05)
    monkeypatch.setattr(launch, "BOOTED", tmp_path / "absent")
    stub(monkeypatch, launch, "reject_missing")
    monkeypatch.setattr("subprocess.run", lambda *_, stdout, **__: kept.append(os.dup(stdout)))
    with pytest.raises(
        CommandError, match=r"waiting for the sandbox of .*: end the processes .* this directory"
    ) as error:
        connect_or_start(layout, tmp_path)
    assert ("sandbox.log" in str(error.value)) == cluster_exists, "only an existing cluster keeps its log"
    for descriptor in kept:
        os.close(descriptor)


def test_a_frozen_sandbox_ends_the_wait_for_its_response(layout, tmp_path, monkeypatch):
    monkeypatch.setattr(entry, "RESPONSE_S", 0.01)
    near, far = socket.socketpair()
    with far, pytest.raises(CommandError, match="to start the command"):
        run_inside(near, layout, tmp_path, ["status"])


def test_signals_go_to_the_command_only_while_it_runs(monkeypatch):
    monkeypatch.setattr(entry, "_PASSED_ON", (signal.SIGUSR1,))
    sent, before = stub(monkeypatch, entry, "send", effect=BrokenPipeError), signal.getsignal(signal.SIGUSR1)
    with entry._passing_signals("connection"):
        signal.getsignal(signal.SIGUSR1)(signal.SIGUSR1, None)
    sent.assert_called_once_with("connection", {"signal": signal.SIGUSR1})
    assert signal.getsignal(signal.SIGUSR1) == before


async def test_slirp_is_started_again_whenever_it_exits(layout, tmp_path, monkeypatch):
    started = stub(monkeypatch, server, "start_slirp", effect=[8, 9])
    monkeypatch.setattr(server, "_SLIRP_RESTART_S", 0)
    stub(monkeypatch, Server, "_end_if_unused")
    host = Mock(submit=lambda function, *arguments: Mock(result=lambda: function(*arguments)))
    sandbox = Server(layout.sandbox, tmp_path, host, host, 5, 7)
    for pid, starts in ((99, 0), (7, 1), (7, 1), (8, 2)):
        monkeypatch.setattr("os.waitpid", Mock(side_effect=[(pid, 0), (0, 0)]))
        sandbox._reap()
        for _ in range(3):
            await asyncio.sleep(0)
        assert [call.args for call in started.mock_calls] == [(5,)] * starts


@pytest.mark.parametrize(
    ("code", "ending"), [(errno.EACCES, "ip_unprivileged_port_start=80`"), (errno.EADDRINUSE, "choose another")]
)
def test_a_sysctl_is_suggested_only_for_a_privileged_port(layout, monkeypatch, code, ending):
    stub(
        monkeypatch,
        cluster_ports,
        "request",
        ({"failures": [({"name": "web", "preferred": 80}, os.strerror(code))]}, []),
    )
    with pytest.raises(CommandError, match=f"{ending}$"):
        publish_ports(layout, ClusterRecord())
