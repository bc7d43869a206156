"""The system calls that some builds of Python lack."""

import asyncio
import os
import re
import signal
import subprocess
from pathlib import Path

import pytest

from kajitori.kit.linux import memfd_create, pidfd_open, pidfd_send_signal, process_exit

ABSENT = re.compile(
    r"\b(os\.(pidfd_open|memfd_create|copy_file_range|P_PIDFD|MFD_\w+|RWF_\w+)|signal\.pidfd_send_signal"
    r"|fcntl\.F_\w*SEAL\w*|mmap\.MADV_FREE|select\.EPOLLEXCLUSIVE|socket\.(TCP_NOTSENT_LOWAT|SO_INCOMING_CPU))\b"
)
"""What Debian's Python has and conda-forge's lacks."""


def test_a_process_is_signalled_and_awaited_through_its_descriptor() -> None:
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        descriptor = pidfd_open(process.pid)
        pidfd_send_signal(descriptor, signal.SIGTERM)
        asyncio.run(process_exit(process.pid))
        assert process.poll() == -signal.SIGTERM
    with pytest.raises(ProcessLookupError):
        pidfd_send_signal(descriptor, signal.SIGTERM)
    assert not os.get_inheritable(descriptor)
    os.close(descriptor)


def test_a_file_in_memory_is_not_inherited() -> None:
    with os.fdopen(memfd_create("test"), "w+b", buffering=0) as file:
        file.write(b"text")
        assert (os.pread(file.fileno(), 9, 0), os.get_inheritable(file.fileno())) == (b"text", False)


def test_the_source_uses_nothing_that_depends_on_the_build_of_python() -> None:
    sources = (Path(__file__).parents[2] / "src").rglob("*.py")
    assert [(path.name, found[0]) for path in sources if (found := ABSENT.search(path.read_text()))] == []
