"""The user on whose behalf a command edits files in a home directory: under sudo, the one who invoked it."""

import os
import pwd
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from kajitori.kit.user_namespace import in_user_namespace


@dataclass(frozen=True, slots=True)
class User:
    uid: int
    gid: int
    home: Path


def sudo_user() -> User | None:
    """The user who ran this command with sudo. None in a root shell, even if sudo opened it."""
    uid, words = os.environ.get("SUDO_UID", ""), os.environ.get("SUDO_COMMAND", "").split()
    program = Path(words[0]).name if words else ""
    is_shell = program == "su" or (len(words) == 1 and program in ("sh", "bash", "dash", "zsh", "fish", "ksh", "tcsh"))
    if os.geteuid() != 0 or not uid.isdecimal() or not int(uid) or is_shell:
        return None
    try:
        entry = pwd.getpwuid(int(uid))
    except KeyError:
        return None
    return User(entry.pw_uid, entry.pw_gid, Path(entry.pw_dir))


def invoking_user() -> User:
    return sudo_user() or User(os.geteuid(), os.getegid(), Path.home())


@contextmanager
def acting_as(uid: int, gid: int) -> Iterator[None]:
    """Drop root's privileges, so that new files belong to the user and the user's symlinks lead only where the user
    may write."""
    if os.geteuid() != 0 or uid == 0 or in_user_namespace():
        yield
        return
    own_gid, groups = os.getegid(), os.getgroups()
    try:
        os.setgroups([gid])
        os.setegid(gid)
        os.seteuid(uid)
        yield
    finally:
        os.seteuid(0)
        os.setegid(own_gid)
        os.setgroups(groups)
