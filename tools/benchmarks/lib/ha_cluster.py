"""A cluster whose API server runs on several machines. All of them stand on this one, in a laboratory of their own
(`tools/harness/machines.py`)."""

import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from tools.harness.machines import Laboratory, laboratory

SERVERS = ("a1", "a2", "a3")


@contextmanager
def several_servers(workers: int = 0, options: Sequence[str] = ()) -> Iterator[Laboratory]:
    """The laboratory. Its machines a1, a2 and a3 are servers, and those that follow are workers."""
    count = len(SERVERS) + workers
    with tempfile.TemporaryDirectory(prefix="kajitori-bench-") as folder, laboratory(Path(folder), a=count) as lab:
        first, *others = lab.machines.values()
        first.kajitori("up", "--store", "etcd", *options, "--detach", "--wait")
        for machine in others:
            role = ("--control-plane",) if machine.name in SERVERS else ()
            line = next(
                line for line in first.kajitori("token", "create", *role).splitlines() if "kajitori join" in line
            )
            machine.run(*line.split(), "--detach", "--wait")
        yield lab
