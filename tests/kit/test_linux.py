"""The system calls that some builds of Python lack."""

import asyncio
import errno
import os
import signal
import subprocess
from unittest.mock import Mock

import pytest

from kajitori.kit import linux
from kajitori.kit.linux import memfd_create, pidfd_open, pidfd_send_signal, process_exit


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


def test_a_process_whose_session_outlives_it_is_gone(monkeypatch) -> None:
    monkeypatch.setattr(linux, "_syscall", Mock(side_effect=OSError(errno.EINVAL, "Invalid argument")))
    with pytest.raises(ProcessLookupError):
        pidfd_open(7)
    with pytest.raises(OSError, match="Invalid argument"):
        pidfd_open(0)
