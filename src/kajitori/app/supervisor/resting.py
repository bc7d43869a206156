"""A supervisor without work executes itself again and waits here, in a quarter of its memory (decision 27).

This module must import as little as possible: `typing`, `json` or `pathlib` would each add a tenth. The signals are
blocked throughout, so none is lost before the program has its handlers again.
"""

import os
import signal
import sys
import time

NOTES = "KAJITORI_SUPERVISOR_NOTES"
"""The variable with the supervisor's state: `PID,PID DESCRIPTOR RENEWED_S DUE_S JSON`. The descriptor becomes readable
when an address of the machine changes. A later version may wake up with these notes, so only add to the JSON."""
CHECK = "check"
"""With this value instead, the process only shows that it can start."""
STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)
SIGNALS = (*STOP_SIGNALS, signal.SIGWINCH, signal.SIGUSR1, signal.SIGUSR2, signal.SIGCHLD)
LOOKED_AT_S = 60.0
"""How often the clock and the machine's addresses are looked at: machines sleep, move, and have their clocks set."""
IMPORT_AGAIN_S = 2.0


def rest(notes: str) -> None:
    """Returns when a signal is pending, a component has ended, or certificates may have to be renewed."""
    pids, addresses, renewed_s, due_s, _ = notes.split(" ", 4)
    for number in SIGNALS:
        signal.signal(number, lambda *_: None)  # other commands only send the signals that have a handler
    # `sigtimedwait` returns an arbitrary signal if the process was stopped until after its timeout.
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
    signal.setitimer(signal.ITIMER_REAL, LOOKED_AT_S, LOOKED_AT_S)
    try:
        while not any(os.waitid(os.P_PID, int(pid), os.WEXITED | os.WNOHANG | os.WNOWAIT) for pid in pids.split(",")):
            if (arrived := signal.sigwait((*SIGNALS, signal.SIGALRM))) == signal.SIGALRM:
                if _drain(int(addresses)) or not float(renewed_s) <= time.time() < float(due_s):
                    return
            elif arrived != signal.SIGCHLD:
                os.kill(os.getpid(), arrived)
                return
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        if signal.SIGALRM in signal.sigpending():
            signal.sigwait([signal.SIGALRM])
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGALRM])


def _drain(descriptor: int) -> bool:
    """Whether anything had arrived."""
    has_arrived = False
    while True:
        try:
            os.read(descriptor, 1)
        except BlockingIOError:
            return has_arrived
        except OSError:  # messages were dropped
            return True
        has_arrived = True


def survive_failed_import(error: Exception, loaded: set[str]) -> None:
    """Waits for the next attempt, while Kajitori is being upgraded or after it was removed. The components continue;
    when this process is told to stop, they end with it. `loaded` are the modules from before the attempt."""
    for name in sys.modules.keys() - loaded:
        if name.startswith("kajitori."):
            del sys.modules[name]  # the next attempt must not mix two versions
    sys.stderr.write(f"kajitori: the supervisor cannot load its code ({error}): install Kajitori again\n")
    time.sleep(IMPORT_AGAIN_S)
    if not signal.sigpending().isdisjoint(STOP_SIGNALS):
        sys.exit(0)
