"""The supervisor's program.

Its own code uses only the standard library; it imports other packages only to share them with the components that it
forks. It reports its progress to the `up` that started it, as its components report to it; in the
foreground it reports to the terminal. SIGTERM ends it and all components.
"""

import argparse
import asyncio
import contextlib
import logging
import os
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import LOOKING_S, is_stopping_pods, lock_data_dir, lock_host
from kajitori.cluster.datadir.record import require_record
from kajitori.cluster.host.open_files import open_as_many_files_as_allowed
from kajitori.cluster.host.processes import NOTIFY, READ_AGAIN, RENEW_NOW, components_of
from kajitori.cluster.host.stopped import forget_stops
from kajitori.cluster.stalls.own_loop import logging_own_stalls
from kajitori.cluster.supervisor.final_stop import FinalStop
from kajitori.cluster.supervisor.first_start import import_shared
from kajitori.cluster.supervisor.progress import (
    Event,
    PipeReporter,
    Reporter,
    ServiceReporter,
    SilentReporter,
    TerminalReporter,
)
from kajitori.cluster.supervisor.supervise import StartLimits, Supervisor
from kajitori.cluster.supervisor.systemd import STOP_SCOPE, enter_own_scope, machine_is_stopping
from kajitori.kit import log
from kajitori.kit.error_text import one_line
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.kit.system import signals
from kajitori.kit.system.children import inherited_pipe

STOP_SIGNALS = (signals.SIGTERM, signals.SIGINT, signals.SIGHUP)
OOM_SCORE_ADJ = -997
"""The same value as for the control plane of kubeadm, which follows from the priority of its pods."""

logger = logging.getLogger("kajitori.supervisor")


async def _supervise(
    supervisor: Supervisor, layout: Layout, final_stop: FinalStop, *, detached: bool, has_nodes: bool
) -> None:
    def receive(number: int) -> None:
        handlers[number]()
        if number in stops:
            final_stop.note_signal(number)

    def stop() -> None:
        if final_stop.is_stopping:
            return
        if is_stopping_pods(layout):
            supervisor.stop_api_last(partial(_wait_for_down, layout))
        elif has_nodes and (layout.foreground_pid.exists() or machine_is_stopping()):
            supervisor.stop_api_last(partial(asyncio.to_thread, final_stop.stop_pods))
        else:
            supervisor.stop()

    def follow() -> None:
        try:
            supervisor.follow(require_record(layout))
        except CommandError as error:
            logger.error("cannot reload the cluster configuration: %s", error)

    stops: dict[int, Callable[[], None]] = dict.fromkeys((*STOP_SIGNALS, *([STOP_SCOPE] if detached else [])), stop)
    handlers: dict[int, Callable[[], None]] = {
        **stops,
        READ_AGAIN: follow,
        RENEW_NOW: supervisor.certificates.check_now,
    }
    signals.on_signal(handlers, receive)
    signals.unblock_all()
    with logging_own_stalls("the supervisor"):
        await supervisor.run()


async def _wait_for_down(layout: Layout) -> None:
    """Wait until `kajitori down` has stopped the pods, or has ended. Their grace periods are the limit."""
    while is_stopping_pods(layout):  # noqa: ASYNC110
        await asyncio.sleep(LOOKING_S)


def _reporter(layout: Layout, *, foreground: bool, service: bool) -> Reporter:
    if service:
        return ServiceReporter(os.environ.pop("NOTIFY_SOCKET", ""))
    if foreground:
        return TerminalReporter(layout, f"   logs: {layout.logs}   stop: Ctrl-C")
    variable = os.environ.pop(NOTIFY, "")
    return PipeReporter(inherited_pipe(variable)) if variable else SilentReporter()


def _start(layout: Layout, report: Reporter, options: argparse.Namespace) -> tuple[Supervisor, list[int]]:
    """Take the locks and fork the components. Returns the locks too. Raises SystemExit in each fork."""
    if not (options.foreground or options.service):
        enter_own_scope(layout.root)
    record = require_record(layout)
    log.set_level(record.log_level)
    import_shared()
    # Commands send these to whoever has the lock. They would end this process until it has its handlers.
    signals.block((READ_AGAIN, RENEW_NOW))
    locks = [lock_data_dir(layout), *([lock_host(layout)] if record.nodes else [])]
    replace_file(layout.supervisor_pid, str(os.getpid()).encode())
    if options.foreground:
        replace_file(layout.foreground_pid, str(os.getpid()).encode())
    else:
        layout.foreground_pid.unlink(missing_ok=True)
    awaited = {component.name for component in components_of(record)} if options.wait else {"apiserver", "etcd"}
    supervisor = Supervisor(layout, record, report, StartLimits(frozenset(awaited)))
    forget_stops(layout)
    supervisor.fork_components()
    return supervisor, locks


def _run(supervisor: Supervisor, locks: list[int], layout: Layout, options: argparse.Namespace) -> str:
    """Run the cluster. Returns the reason why it did not start; empty when it ran until it was asked to stop."""
    final_stop = FinalStop(layout)
    has_nodes = len(locks) > 1  # the second lock is the host's
    detached = not (options.foreground or options.service)
    try:
        asyncio.run(_supervise(supervisor, layout, final_stop, detached=detached, has_nodes=has_nodes))
        # A command that stops this supervisor deletes the file, and then decides about the containers itself.
        owns_containers = options.foreground and (layout.foreground_pid.exists() or not layout.record.exists())
    finally:
        layout.supervisor_pid.unlink(missing_ok=True)
        layout.foreground_pid.unlink(missing_ok=True)
        for lock in locks:
            os.close(lock)
    with final_stop.noting_interrupts():
        if has_nodes and machine_is_stopping():
            final_stop.stop_nodes()
        elif owns_containers or (supervisor.failure and not (options.adopting or options.service)):
            # Stop what would otherwise keep running without a supervisor: containers, their containerd, Envoy.
            final_stop.run()
    return supervisor.failure


def _outlive_pods() -> None:
    """Make the kernel kill pods before components, which inherit this value, when memory runs out. Only root may do
    so."""
    with contextlib.suppress(OSError):
        Path("/proc/self/oom_score_adj").write_text(str(OOM_SCORE_ADJ))


def main() -> None:
    parser = argparse.ArgumentParser(prog="kajitori.cluster.supervisor")
    parser.add_argument("data_dir", type=Path)
    parser.add_argument("--foreground", action="store_true", help="report to the terminal; stop the containers too")
    parser.add_argument("--service", action="store_true", help="report to systemd; containers outlive this process")
    parser.add_argument("--wait", action="store_true", help="fail when not every component becomes ready")
    parser.add_argument("--adopting", action="store_true", help="containers ran before, so a failed start leaves them")
    options = parser.parse_args()
    layout = Layout(options.data_dir)
    _outlive_pods()
    open_as_many_files_as_allowed()
    report = _reporter(layout, foreground=options.foreground, service=options.service)
    try:
        log.configure(file=layout.log("supervisor"))
        supervisor, locks = _start(layout, report, options)
        failure = _run(supervisor, locks, layout, options)
    except (CommandError, OSError) as error:
        failure = str(error) if isinstance(error, CommandError) else one_line(error)
    if failure:
        report(Event.FAILED, failure)
    sys.exit(1 if failure else 0)
