"""Every pair of host properties, for an ordinary user with the installed wheel.

Each host also starts with two `up` at once, and then changes its resolvers.
"""

import itertools
import json
import os
import shutil
import sysconfig
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from tests.support.cluster.one_node import IMAGE, busybox_archive
from tests.support.wheel import build_wheel
from tools.harness.cluster import ROOT, TIMEOUT, eventually
from tools.harness.machines import laboratory
from tools.harness.ordinary_user import HOME, OrdinaryUser
from tools.vm.disks import containerd_2

pytestmark = [pytest.mark.e2e, pytest.mark.machines, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]

HOSTS = [
    ("077", "containerd-2", "no-cgroup", "wsl"),
    ("077", "own-containerd", "delegated", "plain"),
    ("002", "containerd-2", "delegated", "plain"),
    ("002", "own-containerd", "no-cgroup", "plain"),
    ("002", "own-containerd", "delegated", "wsl"),
]
RESPONSES = {"127.0.0.53": "127.0.0.77", "127.0.0.54": "127.0.0.88"}
"""The machine's resolvers, each with the address that it gives for every name."""
DOWN = "127.0.0.55"


def install_wheel(user: OrdinaryUser, wheel: Path) -> None:
    """The new environment borrows the dependencies of this one."""
    shutil.copy(wheel, user.home)
    user.run("python", "-m", "venv", "--without-pip", "venv")
    user.run("uv", "pip", "install", "--offline", "--no-deps", "--python=venv", wheel.name)
    (next(user.home.glob("venv/lib/*/site-packages")) / "others.pth").write_text(sysconfig.get_path("purelib"))
    assert f"{HOME}/venv/" in user.run("venv/bin/python", "-c", "import kajitori; print(kajitori)").stdout


@pytest.fixture(scope="module")
def user(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OrdinaryUser]:
    directory = tmp_path_factory.mktemp("hosts")
    with laboratory(directory / f"hosts-{os.getpid()}", a=1) as machines:
        machine = machines["a1"]
        overlay = "mount -t overlay overlay -o lowerdir=/etc,upperdir=/mnt/upper,workdir=/mnt/work /etc"
        machine.run("sh", "-ec", f"mount -t tmpfs -o mode=755 tmpfs /mnt; cd /mnt; mkdir upper work wsl; {overlay}")
        found = OrdinaryUser(machine)
        install_wheel(found, build_wheel(directory / "source"))
        shutil.copyfile(busybox_archive(), found.home / "busybox.tar")
        # Its runc needs a newer C library.
        shutil.copytree(containerd_2(), found.home / "containerd-2", ignore=shutil.ignore_patterns("runc"))
        for resolver, response in RESPONSES.items():
            server = (str(ROOT / "tools/harness/registry.py"), f"{HOME}/busybox.tar", f"{resolver}:53", response)
            machine.run("sh", "-c", '{ python "$@" 2>&1 & } 2>&- | head -1', "sh", *server)
        yield found


def set_resolvers(user: OrdinaryUser, layout: str, *addresses: str) -> None:
    link = "ln -s /mnt/wsl/resolv.conf /etc;" * (layout == "wsl")
    script = f"rm -f /etc/resolv.conf /mnt/wsl/*; {link} cat >/etc/resolv.conf"
    user.machine.run("sh", "-ec", script, stdin="".join(f"nameserver {each}\n" for each in addresses))


def test_the_hosts_have_every_pair_of_properties() -> None:
    for first, second in itertools.combinations(zip(*HOSTS, strict=True), 2):
        assert len(set(zip(first, second, strict=True))) == 4


@pytest.mark.parametrize(("umask", "programs", "cgroup", "layout"), HOSTS)
def test_a_pod_runs_and_resolves_names(user: OrdinaryUser, umask: str, programs: str, cgroup: str, layout: str) -> None:
    def shell(script: str, *, check: bool = True) -> str:
        settings = f"umask {umask}; PATH=~/venv/bin:~/{programs}:$PATH; export KAJITORI_NAME=dev"
        return user.run("sh", "-ec", f"{settings}; {script}", delegated=cgroup == "delegated", check=check).stdout

    def resolves(resolver: str) -> bool:
        command = f"kajitori kubectl exec box -- nslookup -type=a name-{next(numbers)}.test."
        return RESPONSES[resolver] in shell(command, check=False)

    (first, second), numbers = RESPONSES, itertools.count()
    set_resolvers(user, layout, first)
    try:
        output = shell("exec 2>&1; kajitori up -d --wait & kajitori up -d --wait; wait $!")
        assert ("limits are not enforced" in output) == (cgroup == "no-cgroup")
        if programs == "containerd-2":
            assert "containerd://2." in shell("kajitori kubectl get nodes -o wide")
        overrides = json.dumps({"spec": {"securityContext": {"runAsUser": 1000}, "terminationGracePeriodSeconds": 0}})
        shell(f"kajitori image load busybox.tar; kajitori kubectl wait --for=create sa/default {TIMEOUT}")
        shell(f"kajitori kubectl run box --image={IMAGE} --overrides='{overrides}' -- sleep 600")
        shell(f"kajitori kubectl wait --for=condition=Ready pod/box {TIMEOUT}")
        modes = shell("kajitori kubectl exec box -- stat -c %a / /etc/resolv.conf /etc/hosts")
        assert modes.split() == ["755", "644", "644"]
        eventually(partial(resolves, first), "the only resolver")
        set_resolvers(user, layout, DOWN, second)
        eventually(partial(resolves, second), "the second of the new resolvers")
    finally:
        shell("kajitori down --purge --yes")


def test_doctor_starts_a_pod_and_resolves_names(user: OrdinaryUser) -> None:
    set_resolvers(user, "wsl", DOWN, "127.0.0.53")
    report = json.loads(user.run("venv/bin/kajitori", "doctor", "--resolve=git.corp.test", "-o", "json").stdout)
    found = {each["name"]: each["found"] for each in report["checks"]}
    assert found["cluster DNS"].endswith(" is 10.96.0.1")
    assert found["external DNS"] == "git.corp.test is 127.0.0.77"
