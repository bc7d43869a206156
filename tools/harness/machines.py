"""Several machines on this one: each has its own network, processes, mounts, host name, machine id and cgroups.

A laboratory has a router and the links behind it; machines stand on these links as on real ones:

    a (192.168.10.0/24): 192.168.10.11, .12, ...      b (192.168.20.0/24): 192.168.20.11, ...

Tests use `laboratory(folder, a=3, b=2)`. By hand, as root:

    python -m tools.harness.machines up lab a=3 b=2         # machines a1, a2, a3, b1, b2
    python -m tools.harness.machines run lab a1 kajitori up --detach --wait
    python -m tools.harness.machines run lab a1 kill|unplug|plug|freeze|thaw|boot|mute|unmute
    python -m tools.harness.machines down lab
"""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from uuid import NAMESPACE_DNS, uuid4, uuid5

from tools.harness.cluster import LIMIT_S, eventually

LINKS = {"a": "192.168.10", "b": "192.168.20", "c": "192.168.30"}
CGROUPS = Path("/sys/fs/cgroup")
GROUP = "machine-"
"""The name of each machine's cgroup begins with this."""
SHARED = ("/var/lib", "/var/log")
"""Parents of those folders. Each machine has a layer of its own over them: when a folder is removed outside, the kernel
takes away what other machines have mounted on it."""
OWN = ("/var/lib/kajitori", "/var/lib/cni", "/var/lib/kubelet", "/var/lib/etcd", "/var/log/pods", "/var/log/containers")
"""Folders that every machine has for itself."""
BOOT_MOUNTS = Path("/run/boot-mounts")
"""On a machine: /proc/mounts after its boot, with its own disk."""

INIT = """\
set -e
hostname {name}
# The host's mounts below a folder that is covered here would stay in /proc/mounts, where `down` finds them, but
# cannot reach them. The newest goes first, because it may cover another.
for folder in /run {shared}; do
    findmnt -rno TARGET | grep "^$folder/" | tac | while read -r target; do
        umount -l "$(printf %b "$target")" || true
    done
done
mount --make-rshared /
mount -t proc proc /proc
for folder in {shared}; do
    mkdir -p {disk}/layer$folder {disk}/work$folder
    mount -t overlay overlay -o lowerdir=$folder,upperdir={disk}/layer$folder,workdir={disk}/work$folder $folder
done
# `touch` copies a folder that the host has into the machine's layer, where the host cannot remove it.
for folder in {own}; do mkdir -p $folder {disk}$folder; touch $folder; mount --bind {disk}$folder $folder; done
for file in machine-id hosts resolv.conf hostname; do mount --bind {disk}/$file $(readlink -f /etc/$file); done
mount -t tmpfs tmpfs /run; mkdir -p /run/lock /run/netns
{cgroups}
cat /proc/mounts > {boot_mounts}
ip link set lo up
touch {disk}/ready
trap 'exit 0' TERM
while :; do sleep 3600 & wait $! || true; done
"""
OWN_CNI_DIRECTORIES = """
for top in /etc /opt; do
    mkdir -p /run/layers$top/upper /run/layers$top/work
    mount -t overlay overlay -o lowerdir=$top,upperdir=/run/layers$top/upper,workdir=/run/layers$top/work $top
done
rm -rf /etc/cni /opt/cni
"""
"""A script after which a machine's /etc/cni and /opt/cni are missing, and no longer the host's."""


def _ip(*arguments: str) -> None:
    subprocess.run(("ip", *arguments), check=True, capture_output=True, text=True)


def _controllers() -> list[tuple[Path, str, str]]:
    """The mounted cgroup hierarchies: place, kind and options."""
    found = []
    for line in Path("/proc/mounts").read_text().splitlines():
        _, place, kind, options = line.split()[:4]
        if kind.startswith("cgroup") and Path(place).is_relative_to(CGROUPS):
            names = [
                option for option in options.split(",") if option not in ("rw", "relatime", "nosuid", "nodev", "noexec")
            ]
            names = [name for name in names if not name.startswith(("release_agent", "nsdelegate", "memory_"))]
            found.append((Path(place), kind, ",".join(names)))
    return found


class Machine:
    """One machine. Its disk outlives `kill`, and `boot` starts it again."""

    def __init__(self, laboratory: Laboratory, link: str, number: int) -> None:
        self.name = f"{link}{number}"
        self.link, self.address = link, f"{LINKS[link]}.{10 + number}"
        self._laboratory = laboratory
        self.disk = laboratory.folder / self.name
        self._group = f"{GROUP}{laboratory.name}-{self.name}"

    @property
    def _pid_file(self) -> Path:
        return self.disk / "init.pid"

    @property
    def pid(self) -> int:
        """The pid of the machine's first process, as seen from outside."""
        return int(self._pid_file.read_text())

    @property
    def runs(self) -> bool:
        with contextlib.suppress(OSError, ValueError):
            return Path(f"/proc/{self.pid}/ns/net").exists() and "Z" not in self._state()
        return False

    def _state(self) -> str:
        return Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()[0]

    def boot(self) -> None:
        """Start the machine. Its processes are all gone, its disk is as it was."""
        self.disk.mkdir(parents=True, exist_ok=True)
        for file, text in {
            "machine-id": f"{uuid5(NAMESPACE_DNS, f'{self.name}.{self._laboratory.name}').hex}\n",
            "hosts": f"127.0.0.1 localhost\n{self.address} {self.name}\n",
            "resolv.conf": f"nameserver {LINKS[self.link]}.1\n",
            "hostname": f"{self.name}\n",
        }.items():
            if not (self.disk / file).exists():
                (self.disk / file).write_text(text)
        (self.disk / "ready").unlink(missing_ok=True)
        remounts = "\n".join(
            f"umount {p}; mount -t {kind} {'-o ' + o if o else ''} {kind} {p}" for p, kind, o in _controllers()
        )
        script = self._init_script(remounts)
        with (self.disk / "init.log").open("ab") as log:
            outer = subprocess.Popen(
                ("unshare", "--net", "--mount", "--uts", "--pid", "--cgroup", "--ipc", "--fork", "bash", "-c", script),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
                preexec_fn=self._enter_cgroups,
            )
        children = Path(f"/proc/{outer.pid}/task/{outer.pid}/children")
        eventually(lambda: children.read_text().split(), f"the first process of {self.name}", 20)
        self._pid_file.write_text(children.read_text().split()[0])
        eventually((self.disk / "ready").exists, f"the mounts of {self.name} ({self.disk / 'init.log'})", 20)
        self._connect()

    def _init_script(self, cgroups: str) -> str:
        """The machine's first process. `cgroups` are the commands that mount its own cgroups."""
        folders = {"shared": " ".join(SHARED), "own": " ".join(OWN)}
        return INIT.format(name=self.name, disk=self.disk, cgroups=cgroups, boot_mounts=BOOT_MOUNTS, **folders)

    def _enter_cgroups(self) -> None:
        for place, _, _ in _controllers():
            group = place / self._group
            group.mkdir(exist_ok=True)
            for setting in ("cpuset.cpus", "cpuset.mems"):
                if (place / setting).exists() and not (group / setting).read_text().strip():
                    (group / setting).write_text((place / setting).read_text())
            (group / "cgroup.procs").write_text("0")

    def _connect(self) -> None:
        """Plug the machine into its link's bridge, which stands in the router's namespace."""
        router, own, port = f"/proc/{self._laboratory.router}/ns/net", f"/proc/{self.pid}/ns/net", f"port-{self.name}"
        inside = ("nsenter", f"--net={router}", "ip")
        subprocess.run((*inside, "link", "delete", port), check=False, capture_output=True)
        peer = ("type", "veth", "peer", "name", "eth0", "netns", str(self.pid))
        subprocess.run((*inside, "link", "add", port, *peer), check=True)
        subprocess.run((*inside, "link", "set", port, "master", f"link-{self.link}", "up"), check=True)
        for command in (
            f"address add {self.address}/24 dev eth0",
            "link set eth0 up",
            f"route add default via {LINKS[self.link]}.1",
        ):
            subprocess.run(("nsenter", f"--net={own}", "ip", *command.split()), check=True)

    def command(self, *command: str) -> tuple[str, ...]:
        """A command that runs on this machine."""
        path = f"{Path(sys.executable).parent}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
        enter = ("nsenter", f"--target={self.pid}", "--net", "--mount", "--uts", "--pid", "--cgroup", "--ipc", "--wd=/")
        in_groups = 'for f in "$0"/*/"$1"/cgroup.procs; do [ ! -e $f ] || echo $$ > $f; done; shift; exec "$@"'
        return (
            "bash",
            "-c",
            in_groups,
            str(CGROUPS),
            self._group,
            *enter,
            "env",
            f"PATH={path}",
            "HOME=/root",
            *command,
        )

    def run(self, *command: str, check: bool = True, stdin: str | None = None) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(
            self.command(*command), capture_output=True, text=True, input=stdin, timeout=2 * LIMIT_S, check=False
        )
        if check and done.returncode:
            raise AssertionError(
                f"{self.name}: {' '.join(command)} ended with {done.returncode}:\n{done.stdout}{done.stderr}"
            )
        return done

    def cover(self, folder: str, source: Path) -> None:
        """Mount `source` on a folder that the host may have too, in the same way as those of `OWN`."""
        self.run("sh", "-ec", 'mkdir -p "$0"; touch "$0"; mount --bind "$1" "$0"', folder, str(source))

    def kajitori(self, *arguments: str, check: bool = True) -> str:
        done = self.run("kajitori", *arguments, check=check)
        return done.stdout or done.stderr

    def kubectl(self, *arguments: str, check: bool = True, stdin: str | None = None) -> str:
        kubeconfig = "--kubeconfig=/var/lib/kajitori/kubeconfig"
        return self.run("kubectl", kubeconfig, *arguments, check=check, stdin=stdin).stdout

    def kill(self) -> None:
        """End every process at once, as a loss of power does."""
        with contextlib.suppress(OSError, ValueError):
            os.kill(self.pid, signal.SIGKILL)
            self.thaw()
            eventually(lambda: not self.runs, f"the end of {self.name}", 20)

    def freeze(self) -> None:
        self._freezer("FROZEN", "1")

    def thaw(self) -> None:
        self._freezer("THAWED", "0")

    def _freezer(self, old: str, new: str) -> None:
        for file, text in ((f"freezer/{self._group}/freezer.state", old), (f"{self._group}/cgroup.freeze", new)):
            if (CGROUPS / file).exists():
                (CGROUPS / file).write_text(text)

    def unplug(self) -> None:
        """Cut the machine off."""
        self._laboratory.inside("ip", "link", "set", f"port-{self.name}", "down")

    def plug(self) -> None:
        self._laboratory.inside("ip", "link", "set", f"port-{self.name}", "up")

    def renumber(self, number: int) -> None:
        """Give the machine another address on its link."""
        old, self.address = self.address, f"{LINKS[self.link]}.{number}"
        self.run("ip", "address", "delete", f"{old}/24", "dev", "eth0")
        self.run("ip", "address", "add", f"{self.address}/24", "dev", "eth0")
        self.run("ip", "route", "replace", "default", "via", f"{LINKS[self.link]}.1")

    def add_uplink(self) -> None:
        """The shared link becomes eth1. eth0 has the default route and, as in Vagrant, the same address everywhere."""
        script = (
            "link set eth0 down\nlink set eth0 name eth1\nlink set eth1 up\n"
            "link add eth0 type veth peer name veth-uplink\nlink set veth-uplink up\nlink set eth0 up\n"
            "address add 10.0.2.15/24 dev eth0\nroute add default via 10.0.2.2\n"
        )
        self.run("ip", "-batch", "-", stdin=script)

    def reinstall(self) -> None:
        """Boot with an empty disk and a new machine id."""
        self.remove()
        shutil.rmtree(self.disk)
        self.disk.mkdir()
        (self.disk / "machine-id").write_text(f"{uuid4().hex}\n")
        self.boot()

    def reboot(self) -> None:
        """Kill and boot the machine, and give it a boot ID of its own: otherwise it has that of the host."""
        self.kill()
        self.boot()
        (self.disk / "boot-id").write_text(f"{uuid4()}\n")
        self.run("mount", "--bind", str(self.disk / "boot-id"), "/proc/sys/kernel/random/boot_id")

    def mute(self) -> None:
        """Drop everything that the machine sends, while it still hears all others."""
        chain = f"chain incoming {{ type filter hook ingress device port-{self.name} priority 0; policy drop; }};"
        self._laboratory.inside("nft", f"table netdev mute-{self.name} {{ {chain} }}")

    def unmute(self) -> None:
        self._laboratory.inside("nft", f"delete table netdev mute-{self.name}")

    def remove(self) -> None:
        self.kill()
        eventually(self._lets_go_of_cgroups, f"the end of the cgroups of {self.name}", 20)

    def _lets_go_of_cgroups(self) -> bool:
        """Whether none is left. A group can be removed a moment after its last process has ended."""
        groups = [place / self._group for place, _, _ in _controllers()]
        for group in groups:
            for below, _, _ in os.walk(group, topdown=False):
                with contextlib.suppress(OSError):
                    Path(below).rmdir()
        return not any(group.exists() for group in groups)


class Laboratory:
    """A router with links, and the machines on them."""

    def __init__(self, folder: Path, **machines: int) -> None:
        self.folder, self.name = folder, folder.name
        self._links = [link for link in LINKS if machines.get(link)]
        counts = {link: range(1, machines[link] + 1) for link in self._links}
        self.machines = {
            m.name: m for link, numbers in counts.items() for m in (Machine(self, link, n) for n in numbers)
        }

    def __getitem__(self, name: str) -> Machine:
        return self.machines[name]

    @property
    def router(self) -> int:
        return int((self.folder / "router.pid").read_text())

    def inside(self, *command: str) -> None:
        """Run a command in the router's network."""
        subprocess.run(("nsenter", f"--net=/proc/{self.router}/ns/net", *command), check=True, capture_output=True)

    def start(self) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        router = subprocess.Popen(
            ("unshare", "--net", "sleep", "infinity"),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        (self.folder / "router.pid").write_text(str(router.pid))
        own, its = (Path(f"/proc/{who}/ns/net") for who in ("self", router.pid))
        eventually(lambda: its.readlink() != own.readlink(), "a network for the router", 10)
        self.inside("ip", "link", "set", "lo", "up")
        self.inside("sysctl", "-qw", "net.ipv4.ip_forward=1")
        for link in self._links:
            self.inside("ip", "link", "add", f"link-{link}", "type", "bridge", "forward_delay", "0")
            self.inside("ip", "address", "add", f"{LINKS[link]}.1/24", "dev", f"link-{link}")
            self.inside("ip", "link", "set", f"link-{link}", "up")
        for machine in self.machines.values():
            machine.boot()

    def stop(self) -> None:
        for machine in self.machines.values():
            machine.remove()
        with contextlib.suppress(OSError, ValueError):
            os.kill(self.router, signal.SIGKILL)
        shutil.rmtree(self.folder, ignore_errors=True)


@contextlib.contextmanager
def laboratory(folder: Path, **machines: int) -> Iterator[Laboratory]:
    """Machines for a test, removed afterwards."""
    found = Laboratory(folder, **machines)
    try:
        found.start()
        yield found
    finally:
        found.stop()


def _main(verb: str, name: str, *rest: str) -> int:
    folder = Path("/var/tmp/kajitori-machines") / name
    plan = folder.with_suffix(".plan")
    if verb == "up":
        folder.parent.mkdir(parents=True, exist_ok=True)
        plan.write_text("\n".join(rest))
    counts = {link: int(count) for link, _, count in (word.partition("=") for word in plan.read_text().split())}
    found = Laboratory(folder, **counts)
    if verb == "up":
        found.start()
        sys.stdout.writelines(f"{machine.name} {machine.address}\n" for machine in found.machines.values())
    elif verb == "down":
        found.stop()
        plan.unlink()
    elif len(rest) == 2 and rest[1] in ("kill", "boot", "freeze", "thaw", "unplug", "plug", "mute", "unmute"):
        getattr(found[rest[0]], rest[1])()
    else:
        return subprocess.run(found[rest[0]].command(*rest[1:]), check=False).returncode
    return 0


if __name__ == "__main__":
    sys.exit(_main(*sys.argv[1:]))
