"""Builds large test environments from Debian's packages, and keeps them in the user's cache."""

import fcntl
import hashlib
import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

from kajitori.images.mirrors import host_sources

CACHES = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "kajitori"
PYTHON = (Path(__file__).parents[2] / ".python-version").read_text().strip()
TOOLCHAIN = Path("/opt/toolchain")
_SETTINGS_OF_THE_NETWORK = ("/etc/pip.conf", "/etc/npmrc", "/etc/uv/uv.toml")
_HOST_CAS = Path("/etc/ssl/certs/ca-certificates.crt")


class BuildError(Exception):
    """An environment could not be built."""


def debian_mirror() -> str:
    """The Debian mirror of the host's apt configuration, unless KAJITORI_VM_MIRROR names one."""
    if chosen := os.environ.get("KAJITORI_VM_MIRROR"):
        return chosen
    if sources := host_sources("testing"):
        return sources[0].split()[1]
    raise BuildError("the apt configuration has no Debian mirror: set KAJITORI_VM_MIRROR to a mirror's URL")


def apt_options(directory: Path) -> Path:
    """Write the host's apt settings for reaching its mirror, which mmdebstrap does not read, into a file."""
    names = ("http::Proxy", "https::Proxy", "Check-Valid-Until", "Check-Date")
    command = ["apt-config", "dump", *(f"Acquire::{name}" for name in names)]
    path = directory / "apt.conf"
    path.write_text(subprocess.run(command, capture_output=True, text=True, check=True).stdout)
    return path


def copy_mirror_settings(root: Path) -> None:
    """Lets the system in `root` reach the mirrors that the host uses, also behind a proxy with a private CA."""
    for name in _SETTINGS_OF_THE_NETWORK:
        if Path(name).exists():
            (root / name[1:]).parent.mkdir(exist_ok=True)
            shutil.copy(name, root / name[1:])
    # The second copy survives when a package regenerates the first.
    for copy in (_HOST_CAS, Path("/usr/local/share/ca-certificates/host.crt")):
        shutil.copy(_HOST_CAS, root / copy.relative_to("/"))


def cached(stem: Path, inputs: list[str], build: Callable[[Path, Path], None]) -> Path:
    """Clones share the cache: one builds while the others wait, and an interrupted build starts again."""
    directory = stem.with_name(f"{stem.name}-{hashlib.sha256(repr(inputs).encode()).hexdigest()[:12]}")
    stem.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    with directory.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (directory / "complete").exists():
            log = directory.with_suffix(".log")
            print(f"building {directory} (several minutes, once; progress is in {log})", flush=True)
            log.unlink(missing_ok=True)
            run_logged(log, "rm", "-rf", "--one-file-system", directory)
            directory.mkdir()
            build(directory, log)
            (directory / "complete").touch()
    return directory


def build_toolchain(platform: str = "linux-64", *packages: str) -> Path:
    """Return a directory that works as `TOOLCHAIN` of a test machine, with the project's Python and these packages.

    Debian's Python is too old, and a test machine cannot reach the place from which uv downloads one."""
    wanted = (f"python={PYTHON}", "pip", *packages)

    def build(directory: Path, log: Path) -> None:
        if shutil.which("micromamba") is None:
            raise BuildError("micromamba is missing, which installs the test machine's Python")
        places = ("-p", directory / "prefix", f"--relocate-prefix={TOOLCHAIN}", f"--platform={platform}")
        run_logged(log, "micromamba", "create", "-y", "--always-copy", *places, "-c", "conda-forge", *wanted)

    return cached(CACHES / "toolchains" / platform, [*wanted], build) / "prefix"


def install_toolchain(root: Path, toolchain: Path, *programs: str) -> None:
    """Copy it into the system in `root`, and put Python and these programs on the PATH."""
    shutil.copytree(toolchain, root / TOOLCHAIN.relative_to("/"), symlinks=True)
    for name in (f"python{PYTHON}", *programs):
        (root / "usr/local/bin" / name).symlink_to(TOOLCHAIN / "bin" / name)


def run_logged(log: Path, *command: str | Path) -> None:
    with log.open("a") as output:
        if subprocess.run(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output).returncode:
            last = "\n".join(log.read_text(errors="replace").splitlines()[-15:])
            raise BuildError(f"{command[0]} failed; the end of {log}:\n{last}")
