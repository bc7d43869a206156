"""Records which lines each test runs. A record is reused until its tests, or the code that they run, change."""

import hashlib
import json
import shutil
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from coverage import CoverageData

from tools.mutate.sandbox import Sandbox

SOURCES = Path("src/kajitori")
_FILES_PER_RECORD = 8
_TIMEOUT_S = 1800


@dataclass(frozen=True)
class Record:
    """The coverage of `measured` by some test files of one directory. Paths are relative to the checkout."""

    sandbox: Sandbox
    measured: Path
    files: tuple[Path, ...]
    marks: str

    @property
    def directory(self) -> Path:
        return self.sandbox.directory / "records" / ".".join(self.files[0].with_suffix("").parts)

    def is_current(self) -> bool:
        stamp = self.directory / "digest"
        return stamp.exists() and stamp.read_text() == self._compute_digest()

    def measure(self) -> list[str]:
        """Returns pytest's lines about tests that fail without a mutant. These never count as catching one."""
        shutil.rmtree(self.directory, ignore_errors=True)
        self.directory.mkdir(parents=True)
        arguments = ["measure", str(self.measured), "-m", self.marks, *map(str, self.files)]
        done = self.sandbox.run(["-m", "tools.mutate.inside", *arguments], self.directory, _TIMEOUT_S)
        if not (self.directory / "seconds.json").exists():
            raise SystemExit(f"cannot run {self.files[0].parent} in the sandbox:\n{done.stdout}{done.stderr}")
        (self.directory / "digest").write_text(self._compute_digest())
        return [line for line in done.stdout.splitlines() if line.startswith(("FAILED", "ERROR"))]

    def read_coverage(self) -> CoverageData:
        data = CoverageData(str(self.directory / "coverage"))
        data.read()
        return data

    def find_tests(self, module: Path, lines: range) -> dict[str, float]:
        """The passing tests that run one of the lines, with their seconds."""
        by_line = self.read_coverage().contexts_by_lineno(str(self.sandbox.checkout / module))
        names = {name for line in lines for name in by_line.get(line, ())}
        if "" in names:  # it runs during an import, so any user of the module may depend on it
            names = {name for each in by_line.values() for name in each}
        seconds = json.loads((self.directory / "seconds.json").read_text())
        return {name: seconds[name] for name in sorted(names) if name in seconds}

    def _compute_digest(self) -> str:
        modules = (Path(name).relative_to(self.sandbox.checkout) for name in self.read_coverage().measured_files())
        return digest_files(self.sandbox.tree, [*self.files, *modules]) + self.marks


def digest_files(root: Path, files: Iterable[Path]) -> str:
    paths = (root / file for file in sorted(files))
    return hashlib.sha256(b"\0".join(path.read_bytes() for path in paths if path.exists())).hexdigest()


def find_component(path: Path) -> Path:
    """The package whose tests count for a module: the top-level one, unless that only groups others."""
    parts = path.relative_to(SOURCES).parts
    is_grouped = parts[0] in ("cluster", "learn") and len(parts) > 1 and not parts[1].endswith(".py")
    return SOURCES.joinpath(*parts[: 2 if is_grouped else 1])


def find_test_directory(package: Path) -> Path:
    return "tests" / package.relative_to(SOURCES)


def list_records(sandbox: Sandbox, component: Path, with_slow: bool) -> list[Record]:
    """All tests with a real etcd are marked slow, so `storage` always needs these."""
    marks = "not e2e" if with_slow or component.name == "storage" else "not e2e and not slow"
    by_directory: dict[Path, list[Path]] = {}
    for file in sorted((sandbox.tree / find_test_directory(component)).rglob("test_*.py")):
        by_directory.setdefault(file.parent, []).append(file.relative_to(sandbox.tree))
    return [
        Record(sandbox, component, tuple(files[start : start + _FILES_PER_RECORD]), marks)
        for files in by_directory.values()
        for start in range(0, len(files), _FILES_PER_RECORD)
    ]
