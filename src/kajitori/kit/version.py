"""The version of Kubernetes that /version and `kubernetes_build_info` report, with that of Kajitori behind it."""

import re
import subprocess
import sys
from pathlib import Path

from kajitori import __version__
from kajitori.kit.exposition import Family
from kajitori.kit.system import support
from kajitori.upstream.features import Features, active
from kajitori.upstream.release import GIT_VERSION

VERSION = f"{GIT_VERSION}+kajitori{__version__}"
"""This program with its default Kubernetes version."""
GO_VERSION = "none (Python)"
_LABELS = {
    "major": "major",
    "minor": "minor",
    "git_version": "gitVersion",
    "git_commit": "gitCommit",
    "git_tree_state": "gitTreeState",
    "build_date": "buildDate",
    "go_version": "goVersion",
    "compiler": "compiler",
    "platform": "platform",
}


def served_version() -> str:
    """Like VERSION, with the Kubernetes version of this process's cluster."""
    return with_own_version(active())


def with_own_version(features: Features) -> str:
    return f"{features.git_version}+kajitori{__version__}"


def version_document(version: str = "") -> dict[str, str]:
    version = version or served_version()
    major, minor = version.lstrip("v").split(".")[:2]
    return {
        "major": major,
        "minor": minor,
        "emulationMajor": major,
        "emulationMinor": minor,
        "minCompatibilityMajor": major,
        "minCompatibilityMinor": str(int(minor) - 1),
        "gitVersion": version,
        "gitCommit": "",
        "gitTreeState": "clean",
        "buildDate": "1970-01-01T00:00:00Z",
        "goVersion": GO_VERSION,
        "compiler": "CPython",
        "platform": support.go_platform(),
    }


def program_versions() -> dict[str, str]:
    """The versions that a bug report needs. An editable installation also has `checkout`, because its code may be newer
    than its version."""
    checkout = _describe_checkout(Path(__file__).parents[3])
    return {
        "kajitori": installed_version(),
        **({"checkout": checkout} if checkout else {}),
        "kubernetes": GIT_VERSION,
        "python": sys.version.split()[0],
        "platform": support.description(),
    }


def installed_version() -> str:
    """The version of the installed package, which names its commit unless it is a release."""
    from importlib import metadata

    try:
        found = metadata.version("kajitori")
    except metadata.PackageNotFoundError:
        return __version__
    is_this_code = found.partition(".post")[0] == __version__  # PYTHONPATH may lead to another release
    return found if is_this_code else __version__


def _describe_checkout(root: Path) -> str:
    """The commit of a clone, with `-dirty` if it has changes. Empty without git or a clone."""
    if not (root / ".git").exists() or not (root / "src/kajitori").is_dir():
        return ""
    command = ("git", "describe", "--always", "--dirty", "--abbrev=8", "--exclude=*")
    try:
        return subprocess.run(command, cwd=root, capture_output=True, text=True, timeout=60).stdout.strip()
    except OSError, subprocess.TimeoutExpired:
        return ""


def release_of(version: str) -> tuple[int, int, int, int]:
    """The minor releases of Kubernetes and of Kajitori in a version; one without the latter is older than others."""
    kubernetes, _, own = version.removeprefix("v").partition("+kajitori")
    parts = [int(number) for text in (kubernetes, own) for number in ([*re.findall(r"\d+", text), "0", "0"])[:2]]
    return parts[0], parts[1], parts[2], parts[3]


def build_info(version: str = "") -> Family:
    document = version_document(version)
    labels = {label: document[field] for label, field in _LABELS.items()}
    return Family("kubernetes_build_info", "gauge", "Build information; always 1.", lambda: [(labels, 1)])
