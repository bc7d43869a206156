"""The program in the sandbox: `measure DIRECTORY PYTEST_ARGUMENT...`, or `try`. It exchanges files in OUTPUT."""

import faulthandler
import gc
import json
import math
import os
import sys
import threading
import time
from collections.abc import Callable, Generator
from contextlib import suppress
from pathlib import Path

import pytest

from tools.mutate.sandbox import OUTPUT, TIMEOUT

_PLUGINS = ("anyio", "timeout", "no:cacheprovider", "no:unraisableexception", "no:faulthandler")
_OPTIONS = ("--assert=plain", *(f"-p{name}" for name in _PLUGINS))
_SCHEDSTAT = Path("/proc/self/schedstat")


class Recorder:
    """A pytest plugin that gives each test its own coverage context, and times those that pass."""

    def __init__(self, switch_context: Callable[[str], object]) -> None:
        self._switch_context = switch_context
        self._unusable: set[str] = set()
        self.seconds: dict[str, float] = {}

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        self._switch_context(item.nodeid)
        start = read_own_time_s()
        result = yield
        if item.nodeid not in self._unusable:
            self.seconds[item.nodeid] = read_own_time_s() - start
        return result

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if not report.passed:
            self._unusable.add(report.nodeid)


class Selector:
    """A pytest plugin that runs the given tests in their order, and ends the process when one fails or hangs."""

    def __init__(self, seconds: dict[str, float], watchdog: Watchdog) -> None:
        self._seconds = seconds
        self._watchdog = watchdog

    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        collected = {item.nodeid: item for item in items}
        items[:] = [collected[name] for name in self._seconds if name in collected]

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        self._watchdog.start_step(nodeid, 10 + 3 * self._seconds[nodeid])

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed:
            os._exit(1)


def read_own_time_s() -> float:
    """A clock that stops while this process waits for a core, so that a busy machine does not look like a hang."""
    with suppress(FileNotFoundError):  # a kernel without CONFIG_SCHED_INFO
        return time.monotonic() - int(_SCHEDSTAT.read_text().split()[1]) / 1e9
    return time.monotonic()


class Watchdog:
    """Ends the process if a step takes too long."""

    def __init__(self) -> None:
        self._step = ("", math.inf)
        threading.Thread(target=self._watch, daemon=True).start()

    def start_step(self, name: str, limit_s: float) -> None:
        (OUTPUT / "step").write_text(name)
        self._step = (name, read_own_time_s() + limit_s)
        faulthandler.dump_traceback_later(20 * limit_s, exit=True, file=2)  # for a hang that holds the GIL

    def _watch(self) -> None:
        while read_own_time_s() < self._step[1]:
            time.sleep(0.5)
        (OUTPUT / "step").write_text(f"{TIMEOUT}{self._step[0]}")
        os._exit(1)


def measure(directory: str, *arguments: str) -> None:
    import coverage

    tracer = coverage.Coverage(str(OUTPUT / "coverage"), branch=True, include=f"{directory}/*", config_file=False)
    recorder = Recorder(tracer.switch_context)
    with tracer.collect():
        status = pytest.main([*_OPTIONS, "--tb=line", *arguments], [recorder])
    tracer.save()
    if status in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED, pytest.ExitCode.NO_TESTS_COLLECTED):
        (OUTPUT / "seconds.json").write_text(json.dumps(recorder.seconds))


def try_mutant() -> None:
    """A test file is imported only if all before it have passed."""
    watchdog = Watchdog()
    for file, seconds in json.loads((OUTPUT / "tests.json").read_text()):
        watchdog.start_step(file, 60)
        status = pytest.main([*_OPTIONS, "--tb=no", file], [Selector(seconds, watchdog)])
        if status not in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
            os._exit(1)
    os._exit(0)


if __name__ == "__main__":
    gc.set_threshold(50_000)  # imports are most of a mutant's cost
    if sys.argv[1] == "measure":
        measure(*sys.argv[2:])
    else:
        try_mutant()
