"""The guest's disks: a cached base with Debian and the dependencies, and a small one with the current source."""

import re
import shutil
import sys
import tempfile
import tomllib
from pathlib import Path

from kajitori.kit.distribution import KEYRING
from kajitori.upstream import schema_files
from tools.harness.builds import (
    CACHES,
    PYTHON,
    TOOLCHAIN,
    BuildError,
    apt_options,
    build_toolchain,
    cached,
    debian_mirror,
    install_toolchain,
    run_logged,
)
from tools.vm.architectures import AMD64, Architecture

REPOSITORY = Path(__file__).resolve().parents[2]
CACHE = CACHES / "vm"
_RECIPE = Path(__file__).with_name("base.sh")
_PACKAGES = REPOSITORY / "requirements" / "debian.sh"
_WHEEL_PLATFORMS = ("manylinux2014", *(f"manylinux_2_{minor}" for minor in range(17, 42)))


class VmError(BuildError):
    """The guest could not be started, or a check failed."""


def base(architecture: Architecture) -> Path:
    """The directory of the base disk, built if its inputs have changed."""
    project = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())["project"]
    wanted = [*project["dependencies"], *project["optional-dependencies"]["node"]]
    locked = "\n".join(re.findall(r"^(\S+==[^\\\n]+)", (REPOSITORY / "requirements/tested.txt").read_text(), re.M))

    def build(directory: Path, log: Path) -> None:
        constraints = directory / "constraints.txt"
        constraints.write_text(locked)
        platforms = [f"--platform={name}_{architecture.machine}" for name in _WHEEL_PLATFORMS]
        download = [sys.executable, "-m", "pip", "download", "--only-binary=:all:", *platforms]
        run_logged(log, *download, f"--python-version={PYTHON}", "-c", constraints, "-d", directory / "wheels", *wanted)
        _run_recipe(directory, log, architecture)

    inputs = [_RECIPE.read_text(), _PACKAGES.read_text(), locked, PYTHON, *wanted]
    return cached(CACHE / f"base-{architecture.name}", inputs, build)


def plain_base() -> Path:
    """The directory of a base disk that has none of Kajitori's dependencies."""

    def build(directory: Path, log: Path) -> None:
        (directory / "wheels").mkdir()
        _run_recipe(directory, log, AMD64)

    return cached(CACHE / "plain", [_RECIPE.read_text(), PYTHON], build)


def _run_recipe(directory: Path, log: Path, architecture: Architecture) -> None:
    apt_options(directory)
    (directory / "files/usr/local/bin").mkdir(parents=True)
    install_toolchain(directory / "files", build_toolchain(architecture.conda_platform))
    run_logged(log, *architecture.prefix, "sh", _RECIPE, directory, debian_mirror(), _PACKAGES, architecture.name)


def containerd_2() -> Path:
    """A directory with containerd 2 and its runc in usr/, from Debian testing."""

    def build(directory: Path, log: Path) -> None:
        tree, source = directory / "tree", f"deb {debian_mirror()} testing main"
        run_logged(
            log,
            "mmdebstrap",
            "--variant=extract",
            f"--aptopt={apt_options(directory)}",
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

    return cached(CACHE / "containerd-2", [], build) / "bin"


def source_disk(base_directory: Path, target: Path, extras: dict[str, Path], architecture: Architecture) -> None:
    """Write a disk with src/ and `extras`. The guest's own Python compiles the source here, where that is faster."""
    tree = base_directory / "tree"
    log = target.with_suffix(".log")
    with tempfile.TemporaryDirectory(dir=tree / "tmp") as name:
        content = Path(name)
        content.chmod(0o755)
        shutil.copytree(REPOSITORY / "src", content / "src", ignore=shutil.ignore_patterns("__pycache__", "*.egg-info"))
        schema_files.write(content / schema_files.DIRECTORY.relative_to(REPOSITORY))
        for inside, path in extras.items():
            (shutil.copytree if path.is_dir() else shutil.copy)(path, content / inside)
        run_logged(
            log,
            *architecture.prefix,
            "chroot",
            tree,
            TOOLCHAIN / "bin/python",
            "-m",
            "compileall",
            "-q",
            "-d",
            "/mnt/source/src",
            "/" / content.relative_to(tree) / "src",
        )
        run_logged(log, "mke2fs", "-q", "-t", "ext4", "-O", "^has_journal", "-d", content, target, "2G")
