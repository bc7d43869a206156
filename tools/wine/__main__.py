"""`./run wine [PYTEST ARGUMENTS]` runs the commands and the fast tests with a Windows CPython under Wine 10.

Debian 12's Wine 8 cannot start this Python, so Wine comes from an unpacked Debian 13. It has no network but loopback.
"""

import shutil
import subprocess
import sys
from pathlib import Path

from kajitori.kit.distribution import KEYRING
from tools.harness.builds import CACHES, PYTHON, BuildError, apt_options, cached, debian_mirror, run_logged

REPOSITORY = Path(__file__).resolve().parents[2]
TESTS = (
    *("tests/portable", "tests/history", "tests/scheduler", "tests/sim"),
    *("tests/lab/test_experiment.py", "tests/lab/test_modes.py", "tests/lab/test_plugins.py"),
    "--ignore=tests/sim/test_volumes.py",  # it imports the real kubelet
    "--deselect=tests/scheduler/test_decision_log.py",  # it asserts a file mode
    "--deselect=tests/sim/test_pod_status.py::test_rule_error_has_its_position",  # and this one the slashes of a path
)
"""The tests that need nothing of Linux."""
_ENTER = Path(__file__).with_name("enter.sh")
_LOCKED = REPOSITORY / "requirements" / "tested.txt"
_CACHE = CACHES / "wine"


def wine() -> Path:
    def build(directory: Path, log: Path) -> None:
        options = ("--variant=extract", f"--aptopt={apt_options(directory)}", f"--keyring={KEYRING}")
        packages, source = "--include=wine,wine64,base-files,coreutils,dash", f"deb {debian_mirror()} trixie main"
        run_logged(log, "mmdebstrap", *options, packages, "trixie", directory / "root", source)
        _install_zlib(directory / "root")

    return cached(_CACHE / "debian", ["trixie"], build) / "root"


def _install_zlib(root: Path) -> None:
    """The package's installation script would do this. Wine loads its own libraries only with this mark."""
    library = bytearray((root / "usr/x86_64-w64-mingw32/lib/zlib1.dll").read_bytes())
    library[64:96] = b"Wine builtin DLL".ljust(32, b"\0")
    (root / "usr/lib/x86_64-linux-gnu/wine/x86_64-windows/zlib1.dll").write_bytes(library)


def windows(root: Path) -> Path:
    """Python, and a virtual environment with the locked packages and the repository's source."""

    def build(directory: Path, log: Path) -> None:
        python, environment = directory / "python", directory / "env"
        conda = ("micromamba", "create", "-y", "-p", python, "--platform=win-64", "-c", "conda-forge")
        run_logged(log, "env", "CONDA_OVERRIDE_WIN=10", *conda, f"python={PYTHON}")
        shutil.rmtree(python / "lib", ignore_errors=True)  # it would hide `Lib` where case does not matter
        # A query of Wine's WMI can hang a starting Python on a busy machine. `platform` works without this module.
        (python / "DLLs" / "_wmi.pyd").unlink()
        run_logged(log, *in_wine(root, directory, r"P:\python\python.exe", "-m", "venv", "--without-pip", r"P:\env"))
        packages = environment / "Lib" / "site-packages"
        install = (Path(sys.executable).with_name("uv"), "pip", "install", f"--python={sys.executable}", "--no-deps")
        target = ("--python-platform=x86_64-pc-windows-msvc", f"--python-version={PYTHON}", f"--target={packages}")
        run_logged(log, *install, *target, "--only-binary=:all:", "--require-hashes", "-r", _LOCKED)
        (packages / "bin" / "kubectl.exe").rename(environment / "Scripts" / "kubectl.exe")
        (packages / "kajitori.pth").write_text("R:\\src\n")

    return cached(_CACHE / "windows", [PYTHON, _LOCKED.read_text()], build)


def in_wine(root: Path, directory: Path, *command: str) -> tuple[str | Path, ...]:
    """No process outlives this command."""
    isolated = ("setpriv", "--pdeathsig=KILL", "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child")
    return *isolated, "sh", _ENTER, root, directory, REPOSITORY, *command


def main() -> None:
    try:
        directory = windows(root := wine())
    except BuildError as error:
        sys.exit(f"wine: {error}")
    pytest = (r"P:\env\Scripts\python.exe", "-m", "pytest", "-p", "no:cacheprovider", "--timeout=300")
    sys.exit(subprocess.run(in_wine(root, directory, *pytest, *(sys.argv[1:] or TESTS))).returncode)


if __name__ == "__main__":
    main()
