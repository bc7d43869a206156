"""Runs a command of a `Type=notify` unit as systemd does, until the command says that it is ready; prints its pid.

python notify_unit.py NAME=VALUE... -- COMMAND...
"""

import os
import socket
import subprocess
import sys
import tempfile
from pathlib import Path


def main(*words: str) -> None:
    cut = words.index("--")
    variables = dict(word.split("=", 1) for word in words[:cut])
    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as said:
        said.bind(f"{folder}/notify")
        with Path("/run/service.log").open("wb") as log:
            process = subprocess.Popen(
                words[cut + 1 :],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=os.environ | variables | {"NOTIFY_SOCKET": f"{folder}/notify"},
                start_new_session=True,
            )
        said.settimeout(300)
        while "READY=1" not in said.recv(4096).decode().splitlines():
            if process.poll() is not None:
                sys.exit(Path("/run/service.log").read_text())
    sys.stdout.write(str(process.pid))


if __name__ == "__main__":
    main(*sys.argv[1:])
