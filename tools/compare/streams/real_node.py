"""python -m tools.compare.streams.real_node FOLDER [PROGRAMS]: runs cases on an isolated machine.

It reads one case per line, and prints `case => outcome` for each. With PROGRAMS, the cluster is upstream's.
"""

import asyncio
import sys
from pathlib import Path

from kajitori.client.kubeconfig import write_kubeconfig
from tools.compare.streams.trial import run_trial
from tools.harness.kubelets import own_kubelet, upstream_kubelet


async def _run(kubeconfig: Path, names: list[str]) -> None:
    async for name, outcome in run_trial(kubeconfig, names):
        print(f"{name} => {outcome}", flush=True)


def _main(folder: Path, programs: Path | None = None) -> None:
    names = sys.stdin.read().splitlines()
    with upstream_kubelet(programs, folder) if programs else own_kubelet(folder) as kubelet:
        write_kubeconfig(folder / "kubeconfig", kubelet.access)
        asyncio.run(_run(folder / "kubeconfig", names))
    for log in Path("/var/lib/kajitori/logs").glob("*.log"):
        before, found, after = log.read_text().partition("Traceback")
        if found:
            print(f"traceback in {log.name} => {before[-200:] + found + after[:2000]!r}")


if __name__ == "__main__":
    _main(*map(Path, sys.argv[1:]))
