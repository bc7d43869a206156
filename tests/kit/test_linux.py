"""The system calls that some builds of Python lack."""

import asyncio
import os
import signal
import subprocess

import pytest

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
