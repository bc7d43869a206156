"""Checks that the installation page says where Kajitori installs without a compiler. Needs the package index."""

import re
import subprocess
import sys
import tomllib
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from packaging import tags
from packaging.markers import Marker
from packaging.specifiers import SpecifierSet
from packaging.utils import parse_wheel_filename

ROOT = Path(__file__).parents[2]
PAGE = ROOT / "docs/tutorials/installation.md"


class Machine(NamedTuple):
    sys_platform: str
    architecture: str
    wheel_platforms: list[str]


def _linux(glibc_minor: int) -> list[Machine]:
    prefixes = ["manylinux2014", *(f"manylinux_2_{minor}" for minor in range(5, glibc_minor + 1))]
    return [Machine("linux", each, [f"{prefix}_{each}" for prefix in prefixes]) for each in ("x86_64", "aarch64")]


def _macos(version: int) -> list[Machine]:
    return [Machine("darwin", each, list(tags.mac_platforms((version, 0), each))) for each in ("x86_64", "arm64")]


SYSTEMS = {
    "Linux with glibc 2.39 or later (Debian 13, Ubuntu 24.04, Fedora)": _linux(39),
    "Linux with glibc 2.31 to 2.38 (Debian 12)": _linux(31),
    "Linux with glibc 2.28 to 2.30 (RHEL 8)": _linux(28),
    "macOS 15 or later": _macos(15),
    "macOS 13 and 14": _macos(13),
    "Windows, only x86-64": [Machine("win32", "AMD64", ["win_amd64"])],
}
Packages = list[dict[str, Any]]
"""The entries of a pylock.toml."""
Support = Mapping[str, Collection[str]]
"""The Pythons on which the package installs, each with the extras that do not."""


def _resolve(oldest_python: str, *options: str) -> Packages:
    """Return the newest versions for all systems. An installer prefers those, even if it has to compile one."""
    command = [sys.executable, "-m", "uv", "pip", "compile", "--quiet", "--system-certs", "--no-python-downloads"]
    command += ["--universal", f"--python-version={oldest_python}", "--format=pylock.toml", *options, "pyproject.toml"]
    return list(tomllib.loads(subprocess.check_output(command, cwd=ROOT, text=True, timeout=600))["packages"])


def find_compiled(packages: Packages, machine: Machine, python: str) -> Iterator[str]:
    """Yield the packages that the machine needs, and that have no wheel for it."""
    version = tuple(map(int, python.split(".")))
    abi = f"cp{python.replace('.', '')}"
    supported = set(tags.cpython_tags(version, [abi], machine.wheel_platforms))
    supported.update(tags.compatible_tags(version, abi, machine.wheel_platforms))
    environment = {
        "sys_platform": machine.sys_platform,
        "os_name": "nt" if machine.sys_platform == "win32" else "posix",
        "platform_machine": machine.architecture,
        "python_version": python,
        "python_full_version": f"{python}.0",
    }
    for package in packages:
        if "marker" in package and not Marker(package["marker"]).evaluate(environment):
            continue
        files = (wheel.get("name") or wheel["url"].rpartition("/")[2] for wheel in package.get("wheels", ()))
        if all(supported.isdisjoint(parse_wheel_filename(file)[3]) for file in files):
            yield package["name"]


def find_support(core: Packages, extras: Mapping[str, Packages], pythons: Collection[str], system: str) -> Support:
    def has_wheels(packages: Packages, python: str) -> bool:
        compiled = {name for machine in SYSTEMS[system] for name in find_compiled(packages, machine, python)}
        if compiled:
            print(f"{system}, Python {python}: no wheel of {', '.join(sorted(compiled))}")
        return not compiled

    return {
        python: [name for name, packages in extras.items() if not has_wheels(packages, python)]
        for python in pythons
        if has_wheels(core, python)
    }


def format_row(name: str, support: Support) -> str:
    missing = []
    for extra in sorted(set().union(*support.values())):
        pythons = [python for python, extras in support.items() if extra in extras]
        missing.append(f"`{extra}`" if len(pythons) == len(support) else f"`{extra}` on {' and '.join(pythons)}")
    return f"| {name} | {', '.join(support)} | {', '.join(missing) or 'none'} |"


def find_faults(systems: Mapping[str, Support], pythons: Collection[str], page: str, readme: str) -> Iterator[str]:
    """Yield the rows that the page lacks, and the Pythons that a command of the README may choose in vain."""
    commands = re.findall(r"^(?:uvx|uv tool install|pipx install)(?: --python (\S+))?", readme, re.MULTILINE)
    chosen = {python for named in commands for python in pythons if named in ("", python)}
    for name, support in systems.items():
        row = format_row(name, support)
        if row not in page.splitlines():
            yield f"{PAGE.name} lacks the row: {row}"
        for python in sorted(chosen - support.keys()):
            yield f"a README's command may choose Python {python}, which lacks wheels on {name}"


def main() -> int:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    pythons = list(SpecifierSet(project["requires-python"]).filter(f"3.{minor}" for minor in range(30)))
    core = _resolve(pythons[0])
    extras = {
        name: _resolve(pythons[0], f"--extra={name}") for name in project["optional-dependencies"].keys() - {"dev"}
    }
    systems = {name: find_support(core, extras, pythons, name) for name in SYSTEMS}
    readmes = "".join(each.read_text("utf-8") for each in ROOT.glob("README*.md"))
    faults = list(find_faults(systems, pythons, PAGE.read_text("utf-8"), readmes))
    print(
        *faults, f"{len(systems)} systems, {len(pythons)} Pythons, {len(extras)} extras: {len(faults)} faults", sep="\n"
    )
    return int(bool(faults))


if __name__ == "__main__":
    sys.exit(main())
