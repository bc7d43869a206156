"""Lets a component report to its supervisor that it is ready, and end together with it."""

import ctypes
import os
import signal

from kajitori.host.processes import NOTIFY

_PR_SET_PDEATHSIG = 1


def die_with_parent() -> None:
    """Receive SIGTERM when the supervisor ends for any reason. Only for a process that a supervisor started."""
    if NOTIFY not in os.environ:
        return
    end_with_parent()
    os.set_inheritable(int(os.environ[NOTIFY]), False)


def end_with_parent(number: signal.Signals = signal.SIGTERM, *, parent: int | None = None) -> None:
    """Receive a signal when the process that started this one ends for any reason. If its pid is given as `parent`,
    the signal also comes when it has ended already."""
    ctypes.CDLL(None, use_errno=True).prctl(_PR_SET_PDEATHSIG, number)
    if parent is not None and os.getppid() != parent:
        signal.raise_signal(number)


def notify_ready() -> None:
    """Report once that this component is ready; later calls do nothing."""
    if descriptor := os.environ.pop(NOTIFY, None):
        os.write(int(descriptor), b"ready\n")
        os.close(int(descriptor))
