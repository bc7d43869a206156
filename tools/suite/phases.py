"""Runs phases side by side, and records the result of each."""

import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from tools.suite.durations import is_recording, record_durations

Command = Sequence[str | Path]


@dataclass(frozen=True, slots=True)
class Phase:
    """Commands that run one after another, until one fails."""

    name: str
    commands: Sequence[Command]
    environment: Mapping[str, str] | None = None
    duration_id: str = ""
    """Its entry in the table of durations, if it has one."""


class Report:
    """The phases that have run, and what was left out."""

    def __init__(self) -> None:
        self.has_failed = False
        self.left_out: list[str] = []
        self._rows: list[str] = []
        self._began_s = time.monotonic()
        self._is_interrupted = False

    def run(self, shown: Sequence[Phase], *beside: Sequence[Phase]) -> None:
        """Run the sequences at the same time. The output of those `beside` is printed afterwards."""
        with tempfile.TemporaryDirectory() as directory, ThreadPoolExecutor() as threads:
            logs = {Path(directory, f"{number}.log"): phases for number, phases in enumerate(beside) if phases}
            running = {log: threads.submit(self._run_logged, phases, log) for log, phases in logs.items()}
            try:
                for phase in shown:
                    self._run_phase(phase, sys.stdout)
                for log, future in running.items():
                    if not future.done():
                        print(f"== waiting for {logs[log][0].name}; its progress is in {log}", flush=True)
                    future.result()
                    print(log.read_text(errors="replace"), end="", flush=True)
            except KeyboardInterrupt:
                self._is_interrupted = True  # the terminal has interrupted the commands too
                raise

    def _run_logged(self, phases: Sequence[Phase], log: Path) -> None:
        with log.open("w") as output:
            for phase in phases:
                if not self._is_interrupted:
                    self._run_phase(phase, output)

    def _run_phase(self, phase: Phase, output: IO[str]) -> None:
        print(f"== {phase.name}", file=output, flush=True)
        began_s = time.monotonic()
        codes = (subprocess.call(each, env=phase.environment, stdout=output, stderr=output) for each in phase.commands)
        if has_failed := any(codes):
            self.has_failed = True
        elif phase.duration_id and is_recording():
            record_durations({phase.duration_id: time.monotonic() - began_s})
        self._rows.append(_format_row(phase.name, began_s, has_failed=has_failed))

    def has_program(self, program: str, needed_for: str) -> bool:
        """Notes what is left out if the program is missing."""
        if not (found := shutil.which(program)):
            self.left_out.append(f"{needed_for}, because {program} is missing")
        return bool(found)

    def summary(self) -> str:
        total = _format_row("total", self._began_s, has_failed=self.has_failed)
        return "\n".join(
            ["== phases (minutes:seconds)", *self._rows, total, *(f"left out: {each}" for each in self.left_out)]
        )


def _format_row(name: str, began_s: float, *, has_failed: bool) -> str:
    minutes, seconds = divmod(round(time.monotonic() - began_s), 60)
    return f"{name:28} {minutes:3}:{seconds:02}  {'FAILED' if has_failed else 'passed'}"
