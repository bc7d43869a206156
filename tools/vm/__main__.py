"""`./run vm`: builds the guest if necessary, runs the checks, and prints a result for each."""

import argparse
import contextlib
import os
import platform
import shlex
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Mapping
from pathlib import Path

from tools.harness.builds import BuildError
from tools.vm import demo, disks, rootless
from tools.vm.architectures import AMD64, ARM64
from tools.vm.comparison import Comparison
from tools.vm.disks import VmError
from tools.vm.guest import Guest, has_kvm
from tools.vm.images import write_images
from tools.vm.laptop import Laptop, installed_base
from tools.vm.suite import Suite

_DIAGNOSIS = "tail -n 40 {/var/lib,/home/*/.local/state}/kajitori/{logs/*,nodes/*/containerd/*.log}; kubectl get po,ev"
_Checks = Mapping[str, Callable[[], object]]


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./run vm", description="Check Kajitori in a Debian 13 guest under QEMU.")
    parser.add_argument("--containerd-2", action="store_true", help="use containerd 2 from the first boot on")
    parser.add_argument("--docker", action="store_true", help="start Docker at boot, before the cluster")
    parser.add_argument("--firewalld", action="store_true", help="start firewalld at boot")
    parser.add_argument(
        "--cgroup-driver", choices=("cgroupfs", "systemd"), default="", help="the kubelet's cgroupDriver"
    )
    parser.add_argument("--no-service", action="store_true", help="power off a detached cluster, not a service")
    parser.add_argument("--rootless", action="store_true", help="instead, run the quick start as an ordinary user")
    parser.add_argument(
        "--kubelet", type=Path, metavar="FILE", help="instead, compare the node with this kubelet binary of upstream"
    )
    parser.add_argument("--laptop", action="store_true", help="instead, run laptop/provision.sh on a plain Debian 13")
    parser.add_argument("--arm64", action="store_true", help="instead, run the demo in an emulated arm64 guest")
    parser.add_argument("--keep", action="store_true", help="keep the guest running after a failure, until Ctrl-C")
    options = parser.parse_args()
    chosen = {name for name, value in vars(options).items() if value} - {"keep"}
    for alone in ("arm64", "laptop"):
        if chosen > {alone}:
            parser.error(f"--{alone} can be combined only with --keep")
    if options.kubelet and chosen - {"kubelet", "containerd_2", "cgroup_driver"}:
        parser.error("--kubelet can be combined only with --containerd-2, --cgroup-driver and --keep")
    if options.kubelet and not options.kubelet.is_file():
        parser.error(f"--kubelet: {options.kubelet} is not a file")
    if options.arm64 and not all(map(shutil.which, ("qemu-system-aarch64", "qemu-aarch64-static"))):
        parser.error("--arm64 needs two more packages: ./run packages qemu-system-arm qemu-user-static")
    return options


def _suite_files(base: Path, directory: Path) -> dict[str, Path]:
    write_images(base / "tree/usr/bin/busybox", directory / "images")
    paths = (Path(__file__).with_name("workloads.yaml"), disks.REPOSITORY / "tools/harness/registry.py")
    return {"images": directory / "images", "containerd-2": disks.containerd_2(), **{path.name: path for path in paths}}


def _run_checks(checks: _Checks) -> bool:
    """Stops at the first failure, because each check builds on the previous ones."""
    for number, (name, check) in enumerate(checks.items(), 1):
        print(f"[{number:2}/{len(checks)}] {name} ... ", end="", flush=True)
        began_s = time.monotonic()
        try:
            check()
        except VmError as error:
            print(f"FAILED\n{error}", flush=True)
            return False
        print(f"ok ({time.monotonic() - began_s:.0f} s)", flush=True)
    return True


def _prepare_source_guest(options: argparse.Namespace, directory: Path) -> tuple[Guest, _Checks]:
    architecture = ARM64 if options.arm64 else AMD64
    base = disks.base(architecture)
    files = {"notes": demo.NOTES, "layers": demo.package_layers(architecture)} if options.arm64 else {}
    print(f"copying the source into the guest ({'KVM' if has_kvm(architecture) else 'software emulation'})", flush=True)
    source = directory / "source.img"
    files = files or _suite_files(base, directory)
    disks.source_disk(base, source, files | ({"kubelet": options.kubelet} if options.kubelet else {}), architecture)
    units = [f"{name}.service" for name in ("docker", "firewalld") if getattr(options, name)]
    guest = Guest(base, directory, source, units, architecture)
    if options.arm64:
        return guest, demo.checks(guest, architecture)
    if options.rootless:
        return guest, rootless.checks(guest)
    if options.kubelet:
        comparison = Comparison(
            guest, directory, containerd_2=options.containerd_2, cgroup_driver=options.cgroup_driver
        )
        return guest, comparison.checks()
    suite = Suite(
        guest, containerd_2=options.containerd_2, cgroup_driver=options.cgroup_driver, service=not options.no_service
    )
    return guest, suite.checks()


def _prepare_laptop_guest(directory: Path) -> tuple[Guest, _Checks]:
    guest = Guest(installed_base(disks.plain_base(), directory / "base"), directory, None, (), AMD64)
    return guest, Laptop(guest, directory).checks()


def _round(options: argparse.Namespace) -> bool:
    if os.geteuid() != 0 or platform.machine() != "x86_64":
        raise VmError("building the guest needs root on an x86-64 machine")
    directory = Path(tempfile.mkdtemp(prefix="kajitori-vm-"))
    guest, checks = _prepare_laptop_guest(directory) if options.laptop else _prepare_source_guest(options, directory)
    began_s = time.monotonic()
    try:
        passed = _run_checks(checks)
        if not passed:
            with contextlib.suppress(VmError):
                (directory / "cluster.log").write_text(guest.run(f"set +e; {_DIAGNOSIS}; true"))
            print(f"the logs of the console and the cluster are in {directory}", flush=True)
            if options.keep:
                print(f"log in with: {shlex.join(guest.ssh())}", flush=True)
                signal.pause()
    finally:
        guest.kill()
        for disk in directory.rglob("*.img"):
            disk.unlink()
    if passed:
        shutil.rmtree(directory)
        print(f"all {len(checks)} checks passed in {time.monotonic() - began_s:.0f} s")
    return passed


def main() -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(0 if _round(_options()) else 1)
    except BuildError as error:
        sys.exit(f"run: {error}")
    except KeyboardInterrupt:
        sys.exit(130)


if __name__ == "__main__":
    main()
