"""Tries an installation that has no development tools. Run it with that installation's Python."""

import importlib
import os
import pkgutil
import subprocess
import sys
from pathlib import Path

import kajitori

_OPTIONAL = (
    "pytest",
    "_pytest",
    "gymnasium",
    "matplotlib",
    "mcp",
    "nacl",
    "playwright",
    "js",
    "pyodide",
    "cloudpickle",
)
"""The packages that other extras, the user's tests and other systems provide."""
_FOR_OTHER_SYSTEMS = "kajitori.kit.system."
"""The other modules import those of its modules that this system needs."""
_SCRIPT = """
kubectl create deployment web --image=web:1
kubectl rollout status deployment/web --timeout=120s
kubectl create token default >/dev/null
kajitori why --fail-on broken
"""


def import_modules() -> None:
    for module in pkgutil.walk_packages(kajitori.__path__, "kajitori."):
        try:
            if not module.name.endswith(".__main__") and not module.name.startswith(_FOR_OTHER_SYSTEMS):
                importlib.import_module(module.name)
        except ModuleNotFoundError as error:
            if error.name not in _OPTIONAL:
                raise


def run(*arguments: str) -> None:
    subprocess.run(("kajitori", *arguments), check=True, stdout=subprocess.DEVNULL)


def main(*, with_node: bool) -> None:
    os.environ["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    import_modules()
    run("--help")
    run("test", "--", "sh", "-ec", _SCRIPT)
    if with_node:
        name = f"--name=installed-{os.getpid()}"
        try:
            run("up", name, "--detach", "--wait")
        finally:
            run("down", name, "--purge")


if __name__ == "__main__":
    main(with_node="--node" in sys.argv)
