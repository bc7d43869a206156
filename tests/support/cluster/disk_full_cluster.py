"""A control plane whose disk fills up. Run it in its own mount namespace, with the arguments FOLDER PORT.

It prints "kept" if the API named the full disk, continued to serve reads, and had every acknowledged write when there
was free space again.
"""

import subprocess
import sys
from pathlib import Path

from tools.harness.cluster import Cluster

TEXT = "x" * 20_000


def main(folder: Path, port: int) -> None:
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=16m", "tmpfs", folder], check=True)
    cluster = Cluster(folder, port=port)
    up = ("up", "--nodes=0", f"--port={port}", "--detach", "--wait")
    cluster.kajitori(*up)
    try:
        fill_and_recover(cluster, up)
    finally:
        cluster.down("--purge")
    # The folder is the mount point, so it is kept, but is empty.
    assert list(folder.iterdir()) == []


def fill_and_recover(cluster: Cluster, up: tuple[str, ...]) -> None:
    acknowledged = [name for name in ("a", "b", "c") if not rejected(cluster, name)]
    assert acknowledged == ["a", "b", "c"]
    ballast = cluster.data_dir / "ballast"
    with ballast.open("wb", buffering=0) as file:
        try:
            while True:
                file.write(bytes(4096))
        except OSError:
            pass
    response = rejected(cluster, "d")
    assert "the disk is full" in response, response
    assert str(cluster.data_dir) in response, response
    assert present(cluster) == acknowledged
    status = cluster.status()
    assert status["api"] == "ok"
    assert status["disk"].startswith("full")
    assert not status["healthy"]
    # Stopping and starting on the full disk does no harm, and gives an error with the remedy.
    cluster.down()
    again = cluster.kajitori(*up, check=False)
    assert again.returncode == 1
    assert "free some space" in again.stderr, again.stderr
    ballast.unlink()
    cluster.kajitori(*up)
    assert present(cluster) == acknowledged
    assert rejected(cluster, "d") == ""
    assert present(cluster) == [*acknowledged, "d"]


def rejected(cluster: Cluster, name: str) -> str:
    """The reason why the object was not created; empty when it was."""
    command = ("kubectl", "create", "configmap", name, f"--from-literal=text={TEXT}")
    return cluster.kajitori(*command, check=False).stderr


def present(cluster: Cluster) -> list[str]:
    items = cluster.get("configmaps", "-n", "default")["items"]
    names = {item["metadata"]["name"]: item["data"] for item in items if len(item["metadata"]["name"]) == 1}
    assert all(data == {"text": TEXT} for data in names.values())
    return sorted(names)


if __name__ == "__main__":
    main(Path(sys.argv[1]), int(sys.argv[2]))
    sys.stdout.write("kept\n")
