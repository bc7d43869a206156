"""What `doctor` says about kernels, containers and distributions that cannot run nodes."""

import platform
import subprocess
import sys
from pathlib import Path

import pytest

from kajitori.cluster.host import doctor, kernel_checks
from kajitori.kit.distribution import install_command


@pytest.mark.parametrize(
    ("release", "command"),
    [
        ({"ID": "ubuntu", "ID_LIKE": "debian"}, "apt-get install iproute2"),
        ({"ID": "fedora"}, "dnf install iproute"),
        ({"ID": "rocky", "ID_LIKE": "rhel centos fedora"}, "dnf install iproute"),
        ({"ID": "arch"}, "pacman -S iproute2"),
        ({"ID": "nixos"}, "install your distribution's package for iproute2"),
    ],
)
def test_the_fix_fits_the_distribution(monkeypatch: pytest.MonkeyPatch, release: dict[str, str], command: str) -> None:
    monkeypatch.setattr(platform, "freedesktop_os_release", lambda: release)
    assert install_command("iproute2") == command


@pytest.mark.parametrize(("name", "command"), [("fedora", "dnf install shadow-utils"), ("arch", "pacman -S shadow")])
def test_newuidmap_has_other_packages(monkeypatch: pytest.MonkeyPatch, name: str, command: str) -> None:
    monkeypatch.setattr(platform, "freedesktop_os_release", lambda: {"ID": name})
    assert install_command("uidmap") == command


def test_the_cni_plugins_of_rpm_packages_are_found() -> None:
    assert Path("/usr/libexec/cni") in doctor.CNI_FOLDERS


def test_root_in_an_unprivileged_container_cannot_run_nodes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("os.geteuid", lambda: 0)
    (tmp_path / "status").write_text("CapEff:\t00000000a80425fb\n")
    finding = kernel_checks.privileges(tmp_path / "status", tmp_path)
    assert finding.fatal
    assert "--privileged" in finding.remedy


@pytest.mark.parametrize(("controllers", "fatal"), [("cpu io pids", True), ("cpu memory pids", False)])
def test_cgroup_v2_needs_the_memory_controller(tmp_path: Path, controllers: str, fatal: bool) -> None:
    (tmp_path / "cgroup.controllers").write_text(controllers)
    assert kernel_checks.cgroups(tmp_path).fatal is fatal


@pytest.mark.parametrize(("lacking", "fatal"), [("table ip ", True), ("table ip6 ", False)])
def test_a_kernel_without_fib_is_found(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, lacking: str, fatal: bool
) -> None:
    (tmp_path / "nft").write_text(
        f"#!/bin/sh\ngrep -q '{lacking}' || exit 0\necho 'x: Error: No such file' >&2\nexit 1"
    )
    (tmp_path / "nft").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    monkeypatch.setattr("os.geteuid", lambda: 0)
    finding = kernel_checks.nftables()
    assert (finding.fatal, "No such file" in finding.found, "nft_fib" in finding.remedy) == (fatal, True, True)


@pytest.mark.parametrize("loads", [True, False])
def test_br_netfilter_must_be_loadable(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, loads: bool) -> None:
    monkeypatch.setattr("os.geteuid", lambda: 0)
    monkeypatch.setattr(kernel_checks, "load_module", lambda name: loads)
    assert kernel_checks.bridge_netfilter(tmp_path / "absent").fatal is not loads


def test_the_soft_limit_of_open_files_is_raised() -> None:
    program = (
        "from resource import *; from kajitori.cluster.host.open_files import *; _, hard = getrlimit(RLIMIT_NOFILE); "
        "setrlimit(RLIMIT_NOFILE, (256, hard)); open_as_many_files_as_allowed(); "
        "assert min(hard, OPEN_FILES) <= getrlimit(RLIMIT_NOFILE)[0] <= OPEN_FILES"
    )
    assert subprocess.run([sys.executable, "-c", program]).returncode == 0
