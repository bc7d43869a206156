"""What has changed in the repository, and how many commits it has."""

from pathlib import Path

from tools.harness.git import run_git

_PUSH_S = 4 * 3600
"""A new clone cannot tell which of its commits are new. Those within this time before the newest one count."""


def find_changed_files(base: str = "") -> list[str]:
    """The files that differ from the commit `base`, also uncommitted ones. Exits if git does not know `base`.

    The default is the branch's upstream if it lacks commits, and otherwise the last commit before the recent ones.
    """
    if base and not _git("rev-list", "-1", "--ignore-missing", "--end-of-options", base, "--"):
        raise SystemExit(f"git knows no commit {base}: name a branch, a tag or a commit, or leave it out")
    if not count_commits():
        return []
    changed = _git("diff", "--name-only", "--no-renames", "-z", "--merge-base", base or _find_base(), "--")
    untracked = _git("ls-files", "--others", "--exclude-standard", "-z")
    return sorted({*changed.split("\0"), *untracked.split("\0")} - {""})


def count_commits() -> int:
    """0 outside a repository."""
    if not Path(".git").exists():
        return 0
    return int(_git("rev-list", "--count", "--ignore-missing", "HEAD"))


def _find_base() -> str:
    upstream = _git("for-each-ref", "--format=%(if)%(HEAD)%(then)%(upstream)%(end)", "refs/heads")
    if upstream and _git("rev-list", "-1", "--ignore-missing", f"{upstream}..HEAD", "--"):
        return upstream
    newest_s = int(_git("log", "-1", "--format=%ct"))
    return _git("rev-list", "-1", f"--min-age={newest_s - _PUSH_S}", "HEAD") or "HEAD"


def _git(*arguments: str) -> str:
    return run_git(Path.cwd(), *arguments).decode().strip()
