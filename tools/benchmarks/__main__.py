"""./run bench                          the main metrics, on clusters on this machine (needs root)
./run bench --server URL --token T   the API server load test against any cluster; TLS is not verified
./run bench NAME [--help]            one benchmark:
"""

import argparse
import platform
import signal
import subprocess
import sys
from pathlib import Path

from tools.benchmarks import overview
from tools.benchmarks.catalog import BENCHMARKS
from tools.harness.cluster import ROOT
from tools.harness.git import describe_commit


def usage() -> str:
    return "\n".join([__doc__, *(f"  {name:19}{benchmark.summary}" for name, benchmark in BENCHMARKS.items())])


def describe_versions(arguments: list[str]) -> str:
    """Return what a published figure must name. The benchmark itself rejects a folder without upstream's programs."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("--upstream", type=Path, nargs="?")
    folder = parser.parse_known_args(arguments)[0].upstream
    versions = [f"commit {describe_commit(ROOT)}"] if (ROOT / ".git").exists() else []
    versions.append(f"Python {platform.python_version()}")
    for name in ("kube-apiserver", "etcd"):
        if folder and (folder / name).is_file():
            printed = subprocess.check_output((folder / name, "--version"), text=True)
            versions.append(f"{name} {printed.splitlines()[0].split()[-1]}")
    return f"Versions: {', '.join(versions)}\n"


def _terminate(number: int, _frame: object) -> None:
    """Unwinds the stack as Ctrl-C does, which stops the processes of a benchmark. A second signal must not interrupt
    that."""
    signal.signal(number, lambda *_: None)
    sys.exit(128 + number)


def main() -> None:
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, _terminate)
    name = sys.argv[1] if sys.argv[1:] else ""
    if name in BENCHMARKS and not {"-h", "--help"} & {*sys.argv}:
        print(describe_versions(sys.argv[2:]), flush=True)
    if name in ("-h", "--help"):
        print(usage())
    elif not name or name.startswith("-"):
        overview.main()
    elif name not in BENCHMARKS:
        sys.exit(f"bench: there is no benchmark named {name!r}\n\n{usage()}")
    else:
        sys.argv[:2] = [f"./run bench {name}", *(("--only", name) if name in overview.PARTS else ())]
        BENCHMARKS[name].load()()


if __name__ == "__main__":
    main()
