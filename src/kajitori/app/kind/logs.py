"""`kind export logs` copies the logs into a directory for each node."""

import shutil
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record


def export_logs(layout: Layout, directory: Path, version: str) -> None:
    """Raises CommandError or OSError."""
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "kind-version.txt").write_text(f"{version}\n")
    for number, node in enumerate(require_record(layout).node_names):
        # The logs are private in the data directory, and the audit log has the arguments of `exec`.
        (directory / node).mkdir(exist_ok=True)
        (directory / node).chmod(0o700)
        for name, source in _logs_of(layout, node, is_first=not number):
            (target := directory / node / name).parent.mkdir(parents=True, exist_ok=True)
            with suppress(FileNotFoundError):
                shutil.copyfile(source, target)


def _logs_of(layout: Layout, node: str, *, is_first: bool) -> Iterator[tuple[str, Path]]:
    yield "kubelet.log", layout.log(node)
    yield "containerd.log", layout.node(node).containerd_log
    of_pods = layout.node(node).root / "log"
    if is_first:
        yield from ((f"{name}.log", layout.log(name)) for name in ("supervisor", "apiserver", "controllers", "audit"))
        if (of_pods := layout.sandbox.reachable(Path("/var/log"))) == Path("/var/log"):
            return  # the sandbox has stopped, and this directory is the host's
    for pattern in ("pods/*/*/*.log*", "containers/*.log"):
        yield from ((str(path.relative_to(of_pods)), path) for path in of_pods.glob(pattern))
