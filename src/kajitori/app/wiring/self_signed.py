"""A self-signed certificate for the health and metrics ports of a process.

Unless cryptography is loaded already, a child process makes it: the library would stay in memory, and takes 9 MB.
"""

import subprocess
import sys
import time
from functools import cache

from kajitori.kit.errors import CommandError
from kajitori.kit.interpreter import module_command
from kajitori.kit.waiting import PROGRAM_S


@cache
def certificate_with_key() -> bytes:
    """Both in PEM. Raises CommandError."""
    if "cryptography" in sys.modules:
        return _create()
    command = module_command(__name__)
    made = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=False, timeout=PROGRAM_S)
    if made.returncode:
        lines = made.stderr.decode(errors="replace").splitlines() or [f"exit code {made.returncode}"]
        raise CommandError(f"no certificate for the health and metrics port ({lines[-1]}): check the installation")
    return made.stdout


def _create() -> bytes:
    from kajitori.apiserver.authn.pki import create_ca

    pair = create_ca("localhost", time.time())
    return pair.certificate + b"\n" + pair.key


if __name__ == "__main__":
    sys.stdout.buffer.write(_create())
