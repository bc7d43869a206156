"""Measures `kajitori backup` and `restore` of a stopped cluster's volume, beside tar with zstd on the same files.

Both sides flush their result to disk. Only `backup` also reads its archive back, and only `restore` verifies the whole
archive before it extracts anything. Each figure is the median of runs in which the two sides take turns.
"""

import argparse
import os
import resource
import shutil
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from random import Random
from typing import NamedTuple

from kajitori.kit.interpreter import module_command
from tools.harness.ports import free_port

MB = 10**6
FILE_MB = 10


class Cost(NamedTuple):
    cpu_s: float
    wall_s: float


def write_packed(directory: Path, size_mb: int) -> None:
    for number in range(size_mb // FILE_MB):
        (directory / f"{number}.jpg").write_bytes(os.urandom(FILE_MB * MB))


def write_rows(directory: Path, size_mb: int) -> None:
    random = Random(1)
    rows = "".join(
        f"{row},customer-{random.randrange(10**6)},{random.random():.6f},shipped\n" for row in range(300_000)
    )
    for number in range(size_mb // FILE_MB):
        (directory / f"{number}.csv").write_text(rows[: FILE_MB * MB])


def write_small(directory: Path, files: int) -> None:
    for number in range(files):
        (folder := directory / str(number // 1000)).mkdir(exist_ok=True)
        (folder / f"{number}.json").write_text(f'{{"id": {number}}}\n')


def measure(command: Sequence[str | Path]) -> Cost:
    def used_s() -> float:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime

    os.sync()
    cpu_s, wall_s = used_s(), time.perf_counter()
    subprocess.run(command, check=True, capture_output=True)
    return Cost(used_s() - cpu_s, time.perf_counter() - wall_s)


def run_round(top: Path, volume: Path) -> list[Cost]:
    """Return the costs of our backup, tar's, our restore and tar's."""
    (work := top / "work").mkdir()
    (work / "extracted").mkdir()
    ours, theirs = work / "backup.tar.gz", work / "backup.tar.zst"
    commands: list[Sequence[str | Path]] = [
        module_command("kajitori", "backup", str(ours), f"--data-dir={top / 'data'}"),
        ("sh", "-ec", 'tar -C "$0" -c . | zstd -q -1 >"$1"; sync "$1"', volume, theirs),
        module_command("kajitori", "restore", str(ours), f"--data-dir={work / 'restored'}"),
        ("sh", "-ec", 'zstd -qdc "$1" | tar -C "$0" -x; sync -f "$0"', work / "extracted", theirs),
    ]
    try:
        return list(map(measure, commands))
    finally:
        shutil.rmtree(work)


def report(name: str, ours: Sequence[Cost], theirs: Sequence[Cost]) -> None:
    cpu_s, wall_s = map(statistics.median, zip(*ours, strict=True))
    tar_cpu_s, tar_wall_s = map(statistics.median, zip(*theirs, strict=True))
    print(f"{name:<36}{cpu_s:8.2f}{tar_cpu_s:8.2f}{cpu_s / tar_cpu_s:8.1f}{wall_s:10.2f}{tar_wall_s:8.2f}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, default=2000, help="size of the large volumes (default 2000)")
    parser.add_argument("--files", type=int, default=200_000, help="number of small files (default 200000)")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    volumes: dict[str, Callable[[Path], None]] = {
        f"{FILE_MB} MB, packed": lambda path: write_packed(path, FILE_MB),
        f"{options.megabytes} MB, packed": lambda path: write_packed(path, options.megabytes),
        f"{options.megabytes} MB of rows": lambda path: write_rows(path, options.megabytes),
        f"{options.files} small files": lambda path: write_small(path, options.files),
    }
    print(f"{'seconds':<36}{'CPU':>8}{'of tar':>8}{'ratio':>8}{'elapsed':>10}{'of tar':>8}")
    with tempfile.TemporaryDirectory() as directory:
        top = Path(directory)
        for words in (("up", "--nodes=0", f"--port={free_port()}", "--detach", "--wait"), ("down",)):
            measure(module_command("kajitori", *words, f"--data-dir={top / 'data'}"))
        for name, write in volumes.items():
            (volume := top / "data/volumes/pvc-1").mkdir(parents=True)
            write(volume)
            backups, packs, restores, extractions = zip(
                *(run_round(top, volume) for _ in range(options.rounds)), strict=True
            )
            report(f"backup: {name}", backups, packs)
            report(f"restore: {name}", restores, extractions)
            shutil.rmtree(volume)
