"""The version of a build. Each commit has its own, which is higher than its parent's, so that pip upgrades to it."""

import re
import subprocess
from datetime import UTC, datetime
from email.parser import HeaderParser
from pathlib import Path

from kajitori import __version__

_BUILT_FROM = ("src", "build_backend", "pyproject.toml")


def find_version(root: Path, release: str) -> str:
    """`release` for the unchanged commit with its tag, and for a tree of unknown origin.

    The time orders commits also in a shallow clone, and their count orders those of one second."""
    if (root / "PKG-INFO").exists():  # a source distribution
        return str(HeaderParser().parsestr((root / "PKG-INFO").read_text("utf-8"))["Version"])
    # The options override the user's settings of git, which would change the output.
    options = ("--no-show-signature", "--decorate=short", "--decorate-refs=refs/tags", "--no-color")
    described = _ask_git(root, "log", "-1", *options, "--format=%ct %H %D")
    described = described or (root / "build_backend/commit.txt").read_text("utf-8").strip()  # filled by `git archive`
    match = re.fullmatch(r"(\d+) (\w+) ?(.*)", described)
    is_changed = bool(_ask_git(root, "status", "--porcelain", "--untracked-files=normal", "--", *_BUILT_FROM))
    if not match or (f"tag: v{release}" in match[3].split(", ") and not is_changed):
        return release
    count = _ask_git(root, "rev-list", "--count", "HEAD") or "0"
    committed = datetime.fromtimestamp(int(match[1]), UTC)
    return f"{release}.post{committed:%Y%m%d%H%M%S}+{count}.g{match[2][:8]}{'.dirty' if is_changed else ''}"


def _ask_git(root: Path, *arguments: str) -> str:
    """Empty without git or a clone. Naming the directory keeps git from finding a repository around the tree."""
    git = ("git", "--no-optional-locks", f"--git-dir={root / '.git'}", f"--work-tree={root}")
    try:
        done = subprocess.run((*git, *arguments), cwd=root, capture_output=True, check=True)
    except OSError, subprocess.CalledProcessError:
        return ""
    return done.stdout.decode(errors="replace").strip()


VERSION = find_version(Path(__file__).parent.parent, __version__)
