"""Runs tests so that a mutant that deletes, mounts or kills cannot harm the machine or the checkout.

They see a copy of the checkout in its place, on a read-only root. They have no privileges, and their own network,
processes, /tmp and /run. Tests that need root therefore skip.
"""

import os
import shutil
import subprocess
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

MEMORY_BYTES_MAX = 4 * 2**30
"""For the data of each process, and for the files in /tmp."""
OUTPUT = Path("/run/output")
TIMEOUT = "a timeout in "
"""Precedes the name of a test that did not end."""
_COPIED = ("src", "tests", "tools", "examples", "docs")
_COPIED_FILES = ("pyproject.toml", "conftest.py", "run")
_NOBODY = 65534


@dataclass(frozen=True)
class Sandbox:
    checkout: Path
    directory: Path
    """Holds the copy and all results."""

    @property
    def tree(self) -> Path:
        return self.directory / "tree"

    def copy_checkout(self) -> None:
        """Bytecode is compiled first, because no test can write it."""
        names = [name for name in _COPIED if (self.checkout / name).is_dir()]
        subprocess.run((sys.executable, "-m", "compileall", "-qq", *names), cwd=self.checkout, check=False)
        shutil.rmtree(self.tree, ignore_errors=True)
        for name in names:
            shutil.copytree(self.checkout / name, self.tree / name, symlinks=True)
        for name in _COPIED_FILES:
            shutil.copy(self.checkout / name, self.tree)
        if Path(sys.prefix).is_relative_to(self.checkout):
            (self.tree / Path(sys.prefix).relative_to(self.checkout)).mkdir(parents=True)
        subprocess.run(("chmod", "-R", "a+rX", self.tree), check=True)

    def run(
        self, arguments: Sequence[str], output: Path, timeout_s: float, replaced: Mapping[str, Path] | None = None
    ) -> subprocess.CompletedProcess[str]:
        """Run Python. It can write only to `output`, which it sees as OUTPUT. `replaced` has substitutes for files of
        the checkout. Raises TimeoutExpired."""
        command = ["bwrap", "--die-with-parent", "--new-session", "--chdir", str(self.checkout)]
        command += [f"--unshare-{name}" for name in ("net", "pid", "ipc", "uts")]
        command += [*self._list_mounts(), "--bind", str(output), str(OUTPUT)]
        for name, substitute in (replaced or {}).items():
            substitute.chmod(0o644)
            command += ["--ro-bind", str(substitute), str(self.checkout / name)]
        # bubblewrap does not wait for an init process of its own, so `time` would miss the tests' CPU time.
        command += ["--as-pid-1", "sh", "-c", '"$@"; exit', "sh"]
        if os.geteuid() == 0:
            os.chown(output, _NOBODY, _NOBODY)
            command += ["setpriv", f"--reuid={_NOBODY}", f"--regid={_NOBODY}", "--clear-groups", "--inh-caps=-all"]
        command += ["prlimit", f"--data={MEMORY_BYTES_MAX}", "--core=0", sys.executable, *arguments]
        environment = {
            "PATH": f"{Path(sys.executable).parent}:/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin",
            "HOME": "/tmp",
            "HYPOTHESIS_STORAGE_DIRECTORY": "/tmp/hypothesis",
            "OPENBLAS_NUM_THREADS": "1",
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
            "PYTHONHASHSEED": "0",
        }
        return subprocess.run(
            command, env=environment, input="", capture_output=True, text=True, errors="replace", timeout=timeout_s
        )

    def _list_mounts(self) -> list[str]:
        mounts = ["--ro-bind", "/", "/", "--dev", "/dev", "--proc", "/proc"]
        # A read-only mount does not protect the sockets in these.
        for hidden in ("/tmp", "/var/tmp", "/dev/shm", "/run", "/root", "/home", "/var/lib"):
            mounts += ["--perms", "1777", "--size", str(MEMORY_BYTES_MAX), "--tmpfs", hidden]
        for source, target in ((sys.base_prefix,) * 2, (str(self.tree), str(self.checkout)), (sys.prefix,) * 2):
            mounts += ["--dir", target, "--ro-bind", source, target]
        return mounts
