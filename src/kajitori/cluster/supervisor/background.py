"""Starts the supervisor in the background, and shows what it reports until the cluster serves."""

import os
import select
import signal
import time
from collections.abc import Iterator
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.supervisor.first_start import start_component
from kajitori.cluster.supervisor.forking import Launch
from kajitori.cluster.supervisor.progress import Event, TerminalReporter, read_report
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError

TIMEOUT_S = 20.0
"""How long a joined machine is watched. After a power failure it may start before any server does."""
LIMIT_S = 300.0
"""For a supervisor that hangs. One that works reports a failure before."""


def start_in_background(
    command: list[str], layout: Layout, record: ClusterRecord, *, launch: Launch, wait: bool, needs_quorum: bool = False
) -> None:
    """Start the supervisor in its own session. Returns when all components are ready; without `wait`, when the API
    responds, and on a machine that depends on others after some time in any case. Raises CommandError."""
    supervisor, reader, _ = start_component("supervisor", command, layout, launch, is_watched=False)
    errors_path = layout.errors("supervisor")
    try:
        needs_others = needs_quorum or not record.role.is_server
        _show_until_ready(reader, layout, errors_path, TIMEOUT_S if needs_others and not wait else None, wait=wait)
    except KeyboardInterrupt:
        progress("interrupted: stopping what was started")
        supervisor.send_signal(signal.SIGTERM)
        supervisor.wait()
        raise
    finally:
        os.close(reader)


def _show_until_ready(reader: int, layout: Layout, errors: Path, timeout_s: float | None, *, wait: bool) -> None:
    show = TerminalReporter(layout)
    try:
        for line in _lines(reader, LIMIT_S if timeout_s is None else timeout_s):
            event, text = read_report(line)
            if event is Event.FAILED:
                raise CommandError(text)
            show(event, text)
            if event is Event.DONE:
                return
            if event is Event.READY and text == "apiserver" and not wait:
                show(Event.DONE)
                return
    except TimeoutError:
        if timeout_s is None:
            raise CommandError(
                f"the supervisor has not reported within {LIMIT_S:.0f} s: see {errors} and {layout.log('supervisor')}"
            ) from None
        progress("not ready yet; startup continues in the background: see `kajitori status`")
        return
    raise CommandError(
        f"the supervisor exited before the cluster was ready: see {errors} and {layout.log('supervisor')}"
    )


def _lines(reader: int, timeout_s: float) -> Iterator[str]:
    """Lines from a pipe until its other end is closed. Raises TimeoutError when they take longer than `timeout_s`."""
    rest, until_s = b"", time.monotonic() + timeout_s
    while True:
        if not select.select([reader], [], [], max(until_s - time.monotonic(), 0.0))[0]:
            raise TimeoutError
        if not (piece := os.read(reader, 4096)):
            return
        *whole, rest = (rest + piece).split(b"\n")
        yield from (line.decode() for line in whole)
