"""A QEMU guest on a throwaway copy of the base disk. It has no network access; the host reaches it by SSH."""

import contextlib
import os
import re
import socket
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path

from tools.vm.architectures import AMD64, Architecture
from tools.vm.disks import VmError

LIMIT_S = 900.0
"""The limit for one step. It is generous, because emulation on a busy host is very slow."""
# Without a trusted TSC, a guest on a busy host falls back to a slow clock. A kernel panic ends QEMU, so that a
# check fails at once. Other options skip slow work.
_KERNEL = (
    "root=/dev/vda rw quiet mitigations=off nowatchdog no_timer_check tsc=reliable clocksource=tsc "
    "norandmaps cryptomgr.notests fsck.mode=skip panic=-1 systemd.default_device_timeout_sec=900 "
    "net.ifnames=0"  # systemd-networkd does not configure an interface that is renamed while it starts
)
_PATCHING_RACE = re.compile(r"Oops: int3.*Kernel panic", re.DOTALL)
_ROOT_ENVIRONMENT = "export PATH=/opt/kajitori/bin:$PATH KUBECONFIG=/var/lib/kajitori/kubeconfig\n"


def has_kvm(architecture: Architecture) -> bool:
    flags = Path("/proc/cpuinfo").read_text().split()
    return architecture is AMD64 and ("vmx" in flags or "svm" in flags) and os.access("/dev/kvm", os.R_OK | os.W_OK)


def _free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as unused:
        return int(unused.getsockname()[1])


class Guest:
    def __init__(
        self, base: Path, directory: Path, source: Path | None, units: Sequence[str], architecture: Architecture
    ) -> None:
        """`units` are systemd units that the guest starts at each boot, in addition to the enabled ones."""
        self._base, self._directory, self._source, self._units = base, directory, source, units
        self._architecture = architecture
        self._has_kvm = has_kvm(architecture)
        self._disk = directory / "disk.qcow2"
        self.console = directory / "console.log"
        self._qemu: subprocess.Popen[bytes] | None = None
        self._port = _free_port()
        overlay = ["qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", str(base / "disk.img")]
        subprocess.run([*overlay, str(self._disk)], check=True)

    def ssh(self, user: str = "root") -> list[str]:
        """The command for a login. Root's commands share one connection, and therefore one login session."""
        options = {
            "StrictHostKeyChecking": "no",
            "UserKnownHostsFile": "/dev/null",
            "LogLevel": "ERROR",
            "BatchMode": "yes",
            "IdentitiesOnly": "yes",
            "ConnectTimeout": "30",
            "ControlMaster": "auto",
            "ControlPath": self._directory / "ssh" if user == "root" else "none",
            "ControlPersist": "10m",
        }
        words = [f"-o{name}={value}" for name, value in options.items()]
        return ["ssh", "-F/dev/null", *words, f"-i{self._base / 'key'}", f"-p{self._port}", f"{user}@127.0.0.1"]

    def forward(self, port: int) -> str:
        """Returns an address on the host's loopback that leads to a port on the guest's, until it powers off."""
        address = f"127.0.0.1:{_free_port()}"
        self.run("true")  # opens the shared connection
        subprocess.run([*self.ssh(), "-Oforward", f"-L{address}:127.0.0.1:{port}"], check=True)
        return address

    def boot(self) -> None:
        """In emulation, a CPU can execute stale code while the other patches the kernel, which then panics early in
        the boot. Only that failure is retried."""
        for is_last in (False, False, True):
            try:
                return self._boot()
            except VmError:
                if is_last or self._has_kvm or not _PATCHING_RACE.search(self.console.read_text(errors="replace")):
                    raise
                print("the emulated kernel panicked while it patched itself; booting again ... ", end="", flush=True)

    def _cpu_options(self) -> tuple[str, ...]:
        """On a busy host, an emulated guest gets one CPU whose clock counts instructions. Its time then stands still
        while QEMU waits for the host, so that its timeouts do not expire."""
        cpus = os.cpu_count() or 1
        if not self._has_kvm and os.getloadavg()[0] > cpus:
            return ("-smp", "1", "-icount", "shift=0")
        return ("-smp", str(min(cpus, 2)))

    def _boot(self) -> None:
        kind = self._architecture
        accelerator, cpu = ("kvm", "host") if self._has_kvm else ("tcg,tb-size=1024", kind.emulated_cpu)
        wanted = (f"systemd.wants={unit}" for unit in self._units)
        command = [
            *(f"qemu-system-{kind.machine}", "-accel", accelerator, "-cpu", cpu, "-machine", kind.board),
            *self._cpu_options(),
            *("-m", "4096", "-nodefaults", "-no-reboot", "-display", "none", "-serial", f"file:{self.console}"),
            *("-kernel", str(self._base / "vmlinuz"), "-initrd", str(self._base / "initrd")),
            *("-append", " ".join([_KERNEL, f"console={kind.console}", *wanted])),
            *("-drive", f"file={self._disk},if=virtio,cache=unsafe"),
            *(("-drive", f"file={self._source},format=raw,if=virtio,readonly=on") if self._source else ()),
            *("-netdev", f"user,id=n,restrict=on,ipv6=off,hostfwd=tcp:127.0.0.1:{self._port}-10.0.2.15:22"),
            *("-device", "virtio-net-pci,netdev=n,romfile=", "-device", "virtio-rng-pci"),
        ]
        self._qemu = subprocess.Popen(command, stdin=subprocess.DEVNULL)
        self.until(
            "systemctl is-system-running --wait | grep -E 'running|degraded' || systemctl is-active multi-user.target",
            LIMIT_S,
        )
        # Longer time slices mean fewer of the context switches that are expensive to emulate.
        self.run("echo 30000000 > /sys/kernel/debug/sched/base_slice_ns || true")

    def run(self, script: str, *, user: str = "root", limit_s: float = LIMIT_S) -> str:
        """Run a bash script and return all its output. Raises VmError if a command of it fails."""
        try:
            done = subprocess.run(
                [*self.ssh(user), f"exec 2>&1; set -eo pipefail; {_ROOT_ENVIRONMENT * (user == 'root')}{script}"],
                stdin=subprocess.DEVNULL,
                capture_output=True,
                text=True,
                errors="replace",
                timeout=limit_s,
            )
        except subprocess.TimeoutExpired:
            raise VmError(f"not finished after {limit_s:.0f} s: {script}") from None
        if done.returncode:
            raise VmError(f"exit code {done.returncode}: {script}\n{done.stdout}{done.stderr}")
        return done.stdout.strip()

    def until(self, script: str, limit_s: float = LIMIT_S / 2) -> str:
        """Repeat a script until it succeeds. Raises its last VmError after the limit."""
        deadline_s = time.monotonic() + limit_s
        while True:
            try:
                return self.run(script)
            except VmError:
                if time.monotonic() > deadline_s or self._qemu is None or self._qemu.poll() is not None:
                    raise
            time.sleep(3)

    def power_off(self) -> None:
        assert self._qemu is not None
        with contextlib.suppress(VmError):  # the connection may close before the command returns
            self.run("systemctl poweroff")
        try:
            self._qemu.wait(LIMIT_S)
        except subprocess.TimeoutExpired:
            raise VmError(f"the guest did not power off; see {self.console}") from None

    def kill(self) -> None:
        if self._qemu is not None:
            self._qemu.kill()
            self._qemu.wait()
        self._disk.unlink()
