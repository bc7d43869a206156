"""`./run coverage` and `./run mutate`."""

import argparse
import compileall
import hashlib
import itertools
import json
import math
import sys
import sysconfig
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import chdir
from dataclasses import asdict
from pathlib import Path

from coverage import Coverage

from kajitori.kit.system.resources import cores
from tools.mutate.measure import SOURCES, Record, digest_files, find_component, list_records
from tools.mutate.mutants import Mutant, draw_mutants
from tools.mutate.sandbox import Sandbox
from tools.mutate.trial import Verdict, try_mutant

CRITICAL = (
    *(f"apiserver/{name}" for name in ("authn", "authz", "admission", "rest")),
    *("storage", "cluster/backup", "controllers", "kubelet/volumes"),
)
"""The packages in which a mistake grants access or loses data."""


class Session:
    """Every result is stored at once, so an interrupted command continues where it stopped."""

    def __init__(self, options: argparse.Namespace) -> None:
        self._options = options
        self._deadline = time.monotonic() + 60 * options.minutes
        self._sandbox = Sandbox(Path.cwd(), Path.cwd() / "build/mutate")
        if not (options.resume and self._sandbox.tree.exists()):
            self._sandbox.copy_checkout()
        tree = self._sandbox.tree
        packages = [tree / each for each in options.packages or map(find_package, CRITICAL)]
        files = {file for each in packages for file in (each.rglob("*.py") if each.is_dir() else [each])}
        self._modules = sorted(file.relative_to(tree) for file in files if "_pb2" not in file.name)
        components = sorted(set(map(find_component, self._modules)))
        self._records = [
            record for each in components for record in list_records(self._sandbox, each, self._modules, options.slow)
        ]

    def measure_tests(self) -> None:
        with ThreadPoolExecutor(self._options.jobs) as pool:
            list(pool.map(self._measure_record, [each for each in self._records if not each.is_current()]))

    def report_coverage(self) -> None:
        """The line numbers are those of the copy."""
        with chdir(self._sandbox.tree):
            total = Coverage(data_file=None, branch=True, config_file=False)
            for data in map(Record.read_coverage, self._records):
                arcs = {
                    str(each.resolve()): data.arcs(str(self._sandbox.checkout / each)) or () for each in self._modules
                }
                total.get_data().add_arcs(arcs)
            total.report(list(map(str, self._modules)), show_missing=True, skip_covered=True, precision=1)

    def report_mutants(self) -> None:
        drawn = draw_mutants(self._sandbox.tree, self._modules, self._options.seed)
        mutants = list(itertools.islice(drawn, self._options.count))
        caught = 0
        with ThreadPoolExecutor(self._options.jobs) as pool:
            for index, verdict in enumerate(pool.map(self._judge_mutant, mutants)):
                mutant = mutants[index]
                caught += verdict.is_caught
                place = f"{index + 1}/{len(mutants)} {mutant.module}:{mutant.lines.start}"
                if verdict.is_caught:
                    print(f"{place} caught by {verdict.reason[:200]}", file=sys.stderr)
                else:
                    print(f"{place} SURVIVED: {verdict.reason}\n{mutant.difference}", flush=True)
        print(f"the tests caught {caught} of {len(mutants)} mutants (seed {self._options.seed})")

    def _check_deadline(self) -> None:
        if time.monotonic() > self._deadline:
            raise SystemExit("stopped by --minutes: repeat the command with --resume")

    def _measure_record(self, record: Record) -> None:
        self._check_deadline()
        print(f"measuring {record.files[0]} and {len(record.files) - 1} more", file=sys.stderr)
        for line in record.measure():
            print(f"  without a mutant: {line}", file=sys.stderr)

    def _judge_mutant(self, mutant: Mutant) -> Verdict:
        records = [each for each in self._records if each.measured == find_component(mutant.module)]
        tests = digest_files(self._sandbox.directory, [each.directory / "digest" for each in records])
        key = hashlib.sha256(f"{mutant}{tests}{self._options.budget}".encode()).hexdigest()
        stored = self._sandbox.directory / "verdicts" / key
        if stored.exists():
            return Verdict(**json.loads(stored.read_text()))
        self._check_deadline()
        covering = [test for record in records for test in record.find_tests(mutant.module, mutant.lines)]
        verdict = try_mutant(self._sandbox, mutant, covering, self._options.budget)
        stored.parent.mkdir(exist_ok=True)
        stored.write_text(json.dumps(asdict(verdict)))
        return verdict


def find_package(name: str) -> Path:
    """Takes a path or a dotted name."""
    relative = name.removesuffix(".py").replace(".", "/").removeprefix("src/").removeprefix("kajitori/").strip("/")
    for path in (SOURCES / relative, SOURCES / f"{relative}.py"):
        if relative and path.exists():
            return path
    raise argparse.ArgumentTypeError(f"{SOURCES} has no package or module {name!r}: name one such as apiserver/authz")


def parse_count(text: str) -> int:
    if not text.isdecimal() or not int(text):
        raise argparse.ArgumentTypeError(f"{text!r} is not a positive number")
    return int(text)


def parse_options(arguments: Sequence[str]) -> argparse.Namespace:
    shared = argparse.ArgumentParser(add_help=False)
    add = shared.add_argument
    add("packages", nargs="*", type=find_package, metavar="PACKAGE", help=f"default: {' '.join(CRITICAL)}")
    add("--slow", action="store_true", help="use the slow tests of all packages, not only of storage")
    add("--jobs", type=parse_count, default=cores(), help="parallel processes (default: one per core)")
    add("--minutes", type=float, default=math.inf, help="start no further work after this time")
    add("--resume", action="store_true", help="use the previous command's copy of the checkout")
    parser = argparse.ArgumentParser(prog="./run")
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("coverage", parents=[shared], description="List the lines and branches that no test runs.")
    add = commands.add_parser("mutate", parents=[shared], description="List mutants that no test catches.").add_argument
    add("--seed", type=int, default=1, help="the same seed and code give the same mutants (default: 1)")
    add("--count", type=parse_count, default=30, help="the size of the sample (default: 30)")
    add("--budget", type=parse_count, default=30, help="seconds of tests that a survivor must pass (default: 30)")
    return parser.parse_args(arguments)


def main() -> None:
    options = parse_options(sys.argv[1:])
    # No test in the sandbox can save bytecode, so each would compile the libraries again.
    compileall.compile_dir(sysconfig.get_path("purelib"), quiet=2, workers=options.jobs)
    session = Session(options)
    session.measure_tests()
    if options.command == "coverage":
        session.report_coverage()
    else:
        session.report_mutants()


if __name__ == "__main__":
    main()
