"""What has changed in the repository, and how many commits it has."""

import subprocess

_PUSH_S = 4 * 3600
"""A new clone cannot tell which of its commits are new. Those within this time before the newest one count."""


def find_changed_files(base: str = "") -> list[str]:
    """The files that differ from the commit `base`, also uncommitted ones. Exits if git does not know `base`.

    The default is the branch's upstream if it lacks commits, and otherwise the last commit before the recent ones.
    """
    if base and not _git("rev-parse", "--verify", "--end-of-options", f"{base}^{{commit}}"):
        raise SystemExit(f"git knows no commit {base}: name a branch, a tag or a commit, or leave it out")
    if not count_commits():
        return []
    changed = _git("diff", "--name-only", "--no-renames", "-z", "--merge-base", base or _find_base(), "--")
    untracked = _git("ls-files", "--others", "--exclude-standard", "-z")
    return sorted({*changed.split("\0"), *untracked.split("\0")} - {""})


def count_commits() -> int:
    """0 outside a repository."""
    return int(_git("rev-list", "--count", "HEAD") or 0)


def _find_base() -> str:
    if _git("rev-list", "-1", "@{upstream}..HEAD"):
        return "@{upstream}"
    newest_s = int(_git("log", "-1", "--format=%ct"))
    return _git("rev-list", "-1", f"--min-age={newest_s - _PUSH_S}", "HEAD") or "HEAD"


def _git(*arguments: str) -> str:
    """The output, which is empty after a failure."""
    done = subprocess.run(("git", *arguments), capture_output=True, text=True, check=False)
    return "" if done.returncode else done.stdout.strip()
