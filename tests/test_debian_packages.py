"""`./run` installs packages without removing Docker, and leaves no service enabled."""

import shutil
import subprocess
from pathlib import Path

import pytest

SCRIPT = Path(__file__).parents[1] / "requirements" / "debian.sh"
WANTS = "etc/systemd/system/multi-user.target.wants"


def install(root: Path, *programs: str, apt_exit: int = 0) -> int:
    """Run the script on a fake system that has `programs`, no packages, and an apt-get that enables etcd."""
    tools = root / "bin"
    for directory in (tools, root / WANTS, root / "usr/sbin"):
        directory.mkdir(parents=True)
    (root / WANTS / "docker.service").symlink_to("/lib/systemd/system/docker.service")
    for name in ("find", "grep", "rm", "ln", "chmod"):
        (tools / name).symlink_to(str(shutil.which(name)))
    apt = (
        f'[ $1 = install ] || exit 0\necho "$@" > {root}/apt\nln -s /etcd {root / WANTS}/etcd.service\nexit {apt_exit}'
    )
    for name, text in {"id": "echo 0", "dpkg-query": "exit 1", "apt-get": apt, **dict.fromkeys(programs, "")}.items():
        (tools / name).write_text(f"#!/bin/sh\n{text}\n")
        (tools / name).chmod(0o755)
    command = f"say() {{ :; }}; die() {{ exit 1; }}; . {SCRIPT}; system_packages $NODE_PACKAGES $TEST_PACKAGES"
    environment = {"PATH": str(tools), "SYSTEM_ROOT_FOR_PACKAGES": str(root)}
    return subprocess.run(["/bin/sh", "-euc", command], env=environment).returncode


def test_the_containerd_of_docker_is_not_replaced(tmp_path: Path) -> None:
    assert install(tmp_path, "containerd", "runc") == 0
    words = set((tmp_path / "apt").read_text().split())
    assert {"--no-remove", "nftables", "debian-archive-keyring"} <= words
    assert words.isdisjoint({"containerd", "runc"})


@pytest.mark.parametrize("apt_exit", [0, 1])
def test_only_services_that_were_enabled_before_stay_enabled(tmp_path: Path, apt_exit: int) -> None:
    assert install(tmp_path, apt_exit=apt_exit) == apt_exit
    assert [link.name for link in (tmp_path / WANTS).iterdir()] == ["docker.service"]
    assert not (tmp_path / "usr/sbin/policy-rc.d").exists()
