"""Settings that a process changes for itself alone."""

import os
import socket
import subprocess
import sys

import pytest

TAKE = (
    "import socket; from kajitori.network.kernel.netns import take_hostname as t;"
    "t('node-7'); print(socket.gethostname())"
)


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_setting_the_host_name_does_not_affect_the_host() -> None:
    before = socket.gethostname()
    assert subprocess.run([sys.executable, "-c", TAKE], capture_output=True, text=True).stdout == "node-7\n"
    assert socket.gethostname() == before
