"""Progress reports of the supervisor while a cluster starts, for the waiting `up` or for the terminal."""

import contextlib
import os
import shutil
import socket
import time
from enum import StrEnum
from typing import Protocol

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locations import clusters_dir
from kajitori.cluster.datadir.record import ClusterRecord, require_record
from kajitori.cluster.datadir.sandbox import this_sandbox
from kajitori.cluster.host.service_unit import USUAL
from kajitori.cluster.host.user import sudo_user
from kajitori.kit.addresses import with_port
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError
from kajitori.kit.system.console import export_command, quoted
from kajitori.kit.system.sockets import unix_socket


class Event(StrEnum):
    READY = "ready"
    """A component is ready; the text is its name."""
    ENDED = "ended"
    """A component ended before it was ready; the text is a sentence."""
    WAITING = "waiting"
    """The start takes long; the text is a sentence."""
    DONE = "done"
    """All components are ready."""
    FAILED = "failed"
    """The cluster will not start; the text is the error message of `up`."""


class Reporter(Protocol):
    def __call__(self, event: Event, text: str = "") -> None: ...


class PipeReporter:
    """Reports to a waiting `up`, which may have ended."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor: int | None = descriptor

    def __call__(self, event: Event, text: str = "") -> None:
        if self._descriptor is None:
            return
        try:
            os.write(self._descriptor, f"{event} {' '.join(text.split())}\n".encode())
        except OSError:
            event = Event.DONE
        if event is Event.DONE:
            os.close(self._descriptor)
            self._descriptor = None


def read_report(line: str) -> tuple[Event, str]:
    event, _, text = line.rstrip("\n").partition(" ")
    return Event(event), text


def next_steps(layout: Layout, record: ClusterRecord) -> str:
    """The commands with which a user continues once the cluster runs."""
    if not record.role.is_server:
        return "Next, run on a server:\n  kajitori node list"
    data_dir = "" if layout.root == USUAL else f" --data-dir {quoted(str(layout.root))}"
    if layout.root.parent == clusters_dir():
        data_dir = f" --name {layout.root.name}"
    elif this_sandbox() and layout.root.parent / f"{layout.root.name}-clusters" == clusters_dir():
        data_dir = ""
    if sudo_user() is not None:  # only root can read the cluster's kubeconfig
        return (
            f"Next, run:\n  sudo kajitori kubectl{data_dir} get nodes\n"
            f"Or add the cluster to your own kubeconfig:\n  sudo kajitori kubeconfig{data_dir} --merge"
        )
    kubectl = "kubectl" if shutil.which("kubectl") else f"kajitori kubectl{data_dir}"
    return f"Next, run:\n  {export_command('KUBECONFIG', str(layout.kubeconfig))}\n  {kubectl} get nodes"


class TerminalReporter:
    """Prints one readable line for each event to stderr."""

    def __init__(self, layout: Layout, remark: str = "") -> None:
        self._layout = layout
        self._remark = remark
        self._began = time.monotonic()

    def __call__(self, event: Event, text: str = "") -> None:
        if event is Event.READY:
            self._print(f"{text} ready after {time.monotonic() - self._began:.1f} s")
        elif event is Event.DONE:
            self._print(f"kubeconfig: {self._layout.kubeconfig}{self._remark}")
            for forward in self._layout.sandbox.forwards():
                self._print(f"{forward.name}: {with_port(forward.host_address or '127.0.0.1', forward.host_port)}")
            with contextlib.suppress(CommandError):
                self._print(next_steps(self._layout, require_record(self._layout)))
        else:
            self._print(f"kajitori: {text}" if event is Event.FAILED else text)

    def _print(self, line: str) -> None:
        with contextlib.suppress(OSError):
            progress(line)


class ServiceReporter:
    """Reports to systemd (sd_notify(3)), which keeps what is printed in its journal."""

    def __init__(self, address: str) -> None:
        self._address = f"\0{address[1:]}" if address.startswith("@") else address

    def __call__(self, event: Event, text: str = "") -> None:
        if event is Event.DONE or (event is Event.READY and text == "apiserver"):
            self._send("READY=1\nSTATUS=the cluster is running")
        elif event is Event.READY:
            self._send(f"STATUS={text} is ready")
        elif event is Event.WAITING:
            self._send(f"STATUS={text}")
        else:
            line = " ".join(text.split())
            progress(f"kajitori: {line}")
            self._send(f"STATUS={line}")

    def _send(self, message: str) -> None:
        if self._address:
            with contextlib.suppress(OSError), unix_socket(socket.SOCK_DGRAM) as sender:
                sender.sendto(message.encode(), self._address)


class SilentReporter:
    """Reports nothing, because nobody waits for the supervisor."""

    def __call__(self, event: Event, text: str = "") -> None:
        return
