"""The program in the sandbox: `measure DIRECTORY PYTEST_ARGUMENT...`, or `try`. It exchanges files in OUTPUT."""

import faulthandler
import gc
import json
import os
import sys
import time
from collections.abc import Callable, Generator

import pytest

from tools.mutate.sandbox import OUTPUT

_PLUGINS = ("anyio", "timeout", "no:cacheprovider", "no:unraisableexception", "no:faulthandler")
_OPTIONS = ("--assert=plain", *(f"-p{name}" for name in _PLUGINS))


class Recorder:
    """A pytest plugin that gives each test its own coverage context, and times those that pass."""

    def __init__(self, switch_context: Callable[[str], object]) -> None:
        self._switch_context = switch_context
        self._unusable: set[str] = set()
        self.seconds: dict[str, float] = {}

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        self._switch_context(item.nodeid)
        start = time.monotonic()
        result = yield
        if item.nodeid not in self._unusable:
            self.seconds[item.nodeid] = time.monotonic() - start
        return result

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if not report.passed:
            self._unusable.add(report.nodeid)


class Selector:
    """A pytest plugin that runs the given tests, quickest first, and ends the process when one fails or hangs."""

    def __init__(self, seconds: dict[str, float]) -> None:
        self._seconds = seconds

    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        selected = (item for item in items if item.nodeid in self._seconds)
        items[:] = sorted(selected, key=lambda item: self._seconds[item.nodeid])

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        _start_step(nodeid, 10 + 3 * self._seconds[nodeid])

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed:
            os._exit(1)


def _start_step(name: str, limit_s: float) -> None:
    (OUTPUT / "step").write_text(name)
    faulthandler.dump_traceback_later(limit_s, exit=True, file=2)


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
    for file, seconds in json.loads((OUTPUT / "tests.json").read_text()).items():
        _start_step(file, 60)
        status = pytest.main([*_OPTIONS, "--tb=no", file], [Selector(seconds)])
        if status not in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
            os._exit(1)
    os._exit(0)


if __name__ == "__main__":
    gc.set_threshold(50_000)  # imports are most of a mutant's cost
    if sys.argv[1] == "measure":
        measure(*sys.argv[2:])
    else:
        try_mutant()
