"""The guest's disks: a cached base with Debian and the dependencies, and a small one with the current source."""

import fcntl
import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Callable
from pathlib import Path

from kajitori.api.schema import schema_files
from kajitori.images.mirrors import host_sources
from kajitori.kit.distribution import KEYRING

REPOSITORY = Path(__file__).resolve().parents[2]
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "kajitori" / "vm"
_RECIPE = Path(__file__).with_name("base.sh")
_PACKAGES = REPOSITORY / "requirements" / "debian.sh"
_WHEEL_PLATFORMS = ("manylinux2014_x86_64", *(f"manylinux_2_{minor}_x86_64" for minor in range(17, 42)))


class VmError(Exception):
    """The guest could not be built or started, or a check failed."""


def debian_mirror() -> str:
    """The Debian mirror of the host's apt configuration, unless KAJITORI_VM_MIRROR names one."""
    if chosen := os.environ.get("KAJITORI_VM_MIRROR"):
        return chosen
    if sources := host_sources("testing"):
        return sources[0].split()[1]
    raise VmError("the apt configuration has no Debian mirror: set KAJITORI_VM_MIRROR to a mirror's URL")


def _apt_options(directory: Path) -> Path:
    """Write the host's apt settings for reaching its mirror, which mmdebstrap does not read, into a file."""
    names = ("http::Proxy", "https::Proxy", "Check-Valid-Until", "Check-Date")
    command = ["apt-config", "dump", *(f"Acquire::{name}" for name in names)]
    path = directory / "apt.conf"
    path.write_text(subprocess.run(command, capture_output=True, text=True, check=True).stdout)
    return path


def base() -> Path:
    """The directory of the base disk, built if its inputs have changed."""
    project = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())["project"]
    wanted = [*project["dependencies"], *project["optional-dependencies"]["node"]]
    locked = "\n".join(re.findall(r"^(\S+==[^\\\n]+)", (REPOSITORY / "requirements/tested.txt").read_text(), re.M))

    def build(directory: Path, log: Path) -> None:
        constraints = directory / "constraints.txt"
        constraints.write_text(locked)
        platforms = [f"--platform={name}" for name in _WHEEL_PLATFORMS]
        download = [sys.executable, "-m", "pip", "download", "--only-binary=:all:", "--python-version=3.13", *platforms]
        _run(log, *download, "-c", constraints, "-d", directory / "wheels", *wanted)
        _apt_options(directory)
        _run(log, "sh", _RECIPE, directory, debian_mirror(), _PACKAGES)

    return _cached("base", [_RECIPE.read_text(), _PACKAGES.read_text(), locked, *wanted], build)


def containerd_2() -> Path:
    """A directory with containerd 2 and its runc in usr/, from Debian testing."""

    def build(directory: Path, log: Path) -> None:
        tree, source = directory / "tree", f"deb {debian_mirror()} testing main"
        _run(
            log,
            "mmdebstrap",
            "--variant=extract",
            f"--aptopt={_apt_options(directory)}",
            f"--keyring={KEYRING}",
            "--include=containerd,runc",
            "testing",
            tree,
            source,
        )
        (directory / "bin").mkdir()
        for name in ("containerd", "containerd-shim-runc-v2", "ctr", "runc"):
            shutil.copy(next(tree.glob(f"usr/*bin/{name}")), directory / "bin")
        shutil.rmtree(tree)

    return _cached("containerd-2", [], build) / "bin"


def source_disk(base_directory: Path, target: Path, extras: dict[str, Path]) -> None:
    """Write a disk with src/ and `extras`. The guest's own Python compiles the source here, at native speed."""
    tree = base_directory / "tree"
    log = target.with_suffix(".log")
    with tempfile.TemporaryDirectory(dir=tree / "tmp") as name:
        content = Path(name)
        content.chmod(0o755)
        shutil.copytree(REPOSITORY / "src", content / "src", ignore=shutil.ignore_patterns("__pycache__", "*.egg-info"))
        schema_files.write(content / schema_files.DIRECTORY.relative_to(REPOSITORY))
        for inside, path in extras.items():
            (shutil.copytree if path.is_dir() else shutil.copy)(path, content / inside)
        _run(
            log,
            "chroot",
            tree,
            "/usr/bin/python3",
            "-m",
            "compileall",
            "-q",
            "-d",
            "/mnt/source/src",
            "/" / content.relative_to(tree) / "src",
        )
        _run(log, "mke2fs", "-q", "-t", "ext4", "-O", "^has_journal", "-d", content, target, "1G")


def _cached(name: str, inputs: list[str], build: Callable[[Path, Path], None]) -> Path:
    """Clones share the cache: one builds while the others wait, and an interrupted build starts again."""
    directory = CACHE / f"{name}-{hashlib.sha256(repr(inputs).encode()).hexdigest()[:12]}"
    CACHE.mkdir(mode=0o700, parents=True, exist_ok=True)
    with directory.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (directory / "complete").exists():
            log = directory.with_suffix(".log")
            print(f"building {directory} (several minutes, once; progress is in {log})", flush=True)
            log.unlink(missing_ok=True)
            _run(log, "rm", "-rf", "--one-file-system", directory)
            directory.mkdir()
            build(directory, log)
            (directory / "complete").touch()
    return directory


def _run(log: Path, *command: str | Path) -> None:
    with log.open("a") as output:
        if subprocess.run(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output).returncode:
            last = "\n".join(log.read_text(errors="replace").splitlines()[-15:])
            raise VmError(f"{command[0]} failed; the end of {log}:\n{last}")
