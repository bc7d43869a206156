"""Loads kernel modules."""

import subprocess


def load_module(name: str) -> bool:
    """Returns whether the module is loaded now. That needs root, `modprobe`, and the modules of the running kernel."""
    try:
        return subprocess.run(["modprobe", "-q", name], capture_output=True, timeout=60).returncode == 0
    except OSError, subprocess.SubprocessError:
        return False
