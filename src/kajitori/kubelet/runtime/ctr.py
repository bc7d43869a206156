"""Command lines of `ctr`, containerd's own client, that work the same with containerd 1 and 2."""

import functools
import re
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

from kajitori.kit.upgrades import FileVersion, read_file_version
from kajitori.kubelet.runtime.containerd_config import CRI_NAMESPACE, snapshotter_file
from kajitori.kubelet.runtime.pause_image import host_architecture

UNKNOWN_VERSION = (0, 0)


def program_version(program: str) -> tuple[int, int]:
    """The major and minor version of the installed `containerd` or `ctr`."""
    path = shutil.which(program)
    return _ask_version(path, read_file_version(Path(path))) if path else UNKNOWN_VERSION


@functools.lru_cache(maxsize=8)
def _ask_version(program: str, _file: FileVersion | None) -> tuple[int, int]:
    """The version of the file is part of the cache's key, because a node outlives upgrades of its programs."""
    try:
        output = subprocess.run([program, "--version"], capture_output=True, text=True, timeout=60).stdout
    except OSError, subprocess.SubprocessError:
        return UNKNOWN_VERSION
    match = re.search(r"\sv?(\d+)\.(\d+)", output)
    return (int(match[1]), int(match[2])) if match else UNKNOWN_VERSION


def major_version(program: str) -> int:
    return program_version(program)[0]


def own_platform() -> str:
    """The option with which `ctr images import` takes only this machine's variant of an image. Without it, the import
    also needs the 32-bit variant if the index lists one, although `ctr images export` leaves that out."""
    return f"--platform=linux/{host_architecture()}"


def ctr_command(socket: Path, arguments: Sequence[str]) -> list[str]:
    verb, options = tuple(arguments[:2]), []
    # ctr 2 defaults to the transfer service, whose export may exit with 0 before the archive is complete.
    if verb in (("images", "import"), ("images", "export")) and major_version("ctr") >= 2:
        options.append("--local")
    # ctr unpacks for overlayfs by default.
    if verb == ("images", "import") and (noted := snapshotter_file(socket)).exists():
        options += ["--snapshotter", noted.read_text()]
    if verb[0] == "snapshots" and (noted := snapshotter_file(socket)).exists():
        verb = (verb[0], "--snapshotter", noted.read_text(), *verb[1:])
    return ["ctr", "--address", str(socket), "--namespace", CRI_NAMESPACE, *verb, *options, *arguments[2:]]
