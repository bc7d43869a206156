"""Stops the containers at the end of a supervisor. A second Ctrl-C skips the pods' grace periods."""

import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.interpreter import module_command


class FinalStop:
    def __init__(self, layout: Layout) -> None:
        self._command = module_command("kajitori", "down", "--data-dir", str(layout.root))
        self._power_off = module_command("kajitori.cluster.nodes.power_off", str(layout.root))
        self._are_pods_stopped = False
        self.is_stopping = False
        self._is_hurried = False
        self._graceful: subprocess.Popen[bytes] | None = None

    def note_signal(self, number: int) -> None:
        """Call this for each signal that stops the supervisor. Only SIGINT counts as a second one, because programs
        such as `timeout` and systemd send the others twice."""
        if self.is_stopping and number == signal.SIGINT:
            self._is_hurried = True
            self._end_graceful_if_hurried()
        self.is_stopping = True

    def _end_graceful_if_hurried(self) -> None:
        if self._is_hurried and self._graceful is not None:
            self._graceful.terminate()

    @contextmanager
    def noting_interrupts(self) -> Iterator[None]:
        """For the time after the event loop, in which Ctrl-C would end this process and leave the containers."""
        self.is_stopping = True
        before = signal.signal(signal.SIGINT, lambda number, _: self.note_signal(number))
        try:
            yield
        finally:
            signal.signal(signal.SIGINT, before)

    def stop_pods(self) -> None:
        """Stop the pods gracefully. The kubelets must have ended."""
        self._are_pods_stopped = self._run_unless_hurried([*self._power_off, "--only=pods"])

    def stop_nodes(self) -> None:
        """Stop the nodes, and first their pods unless that is done. The node agents must have ended."""
        options = ["--only=nodes"] if self._are_pods_stopped else []
        self._run_unless_hurried([*self._power_off, *options])

    def run(self) -> None:
        """Run `kajitori down`, without grace periods if the pods have had them or are not to get them."""
        if not self._are_pods_stopped:
            has_succeeded = self._run_unless_hurried(self._command)
            if has_succeeded or not self._is_hurried:
                return  # `down` has reported its result
        subprocess.Popen([*self._command, "--grace-period=0"], start_new_session=True).wait()

    def _run_unless_hurried(self, command: list[str]) -> bool:
        """Returns whether the command has succeeded. It has its own session, because the terminal's Ctrl-C would end it
        while it starts or cleans up."""
        if self._is_hurried:
            return False
        self._graceful = subprocess.Popen(command, start_new_session=True)
        self._end_graceful_if_hurried()  # the signal may have come during that call
        return self._graceful.wait() == 0
