"""The processors that a guest can have."""

import sys
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True, slots=True)
class Architecture:
    name: str
    """The name in Debian and in images."""
    machine: str
    """The name in wheels and in QEMU."""
    conda_platform: str
    board: str
    emulated_cpu: str
    console: str
    prefix: tuple[str, ...] = ()
    """Goes before a command that executes the guest's programs on the host."""


AMD64 = Architecture("amd64", "x86_64", "linux-64", "q35", "Nehalem", "ttyS0")
ARM64 = Architecture(
    "arm64",
    "aarch64",
    "linux-aarch64",
    "virt",
    "cortex-a72",
    "ttyAMA0",
    (sys.executable, str(Path(__file__).with_name("binfmt.py"))),
)
"""The processor of a Raspberry Pi 4."""
