"""Command lines of `ctr`, containerd's own client, that work the same with containerd 1 and 2."""

import functools
import re
import subprocess
from collections.abc import Sequence
from pathlib import Path

from kajitori.kubelet.runtime.containerd_config import CRI_NAMESPACE, snapshotter_file


@functools.cache
def major_version(program: str) -> int:
    """The major version of `containerd` or `ctr`; 0 if it is unknown."""
    try:
        output = subprocess.run([program, "--version"], capture_output=True, text=True, timeout=60).stdout
    except (OSError, subprocess.SubprocessError):
        return 0
    match = re.search(r"\sv?(\d+)\.\d+", output)
    return int(match[1]) if match else 0


def ctr_command(socket: Path, arguments: Sequence[str]) -> list[str]:
    verb, options = tuple(arguments[:2]), []
    # ctr 2 defaults to the transfer service, whose export may exit with 0 before the archive is complete.
    if verb in (("images", "import"), ("images", "export")) and major_version("ctr") >= 2:
        options.append("--local")
    # ctr unpacks for overlayfs unless it is told otherwise.
    if verb == ("images", "import") and (noted := snapshotter_file(socket)).exists():
        options += ["--snapshotter", noted.read_text()]
    return ["ctr", "--address", str(socket), "--namespace", CRI_NAMESPACE, *verb, *options, *arguments[2:]]
