"""The user of this process. On Windows, files inherit the access control list of their directory, and no user is
root."""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from kajitori.kit.user_namespace import in_user_namespace


class User(NamedTuple):
    uid: int
    gid: int
    home: Path


if sys.platform == "win32":

    def effective_ids() -> tuple[int, int]:
        return -1, -1

    def user_of(uid: int) -> User | None:
        return None

    @contextmanager
    def acting_as(uid: int, gid: int) -> Iterator[None]:
        yield

    def keep_private(folder: Path) -> None:
        """`mkdir` with the mode 0o700 has made a new directory private; an older one keeps its list."""

    def copy_access(original: os.stat_result, path: Path, *, private: bool) -> int | None:
        return None

else:

    def effective_ids() -> tuple[int, int]:
        """The uid and the gid."""
        return os.geteuid(), os.getegid()

    def user_of(uid: int) -> User | None:
        import pwd

        try:
            entry = pwd.getpwuid(uid)
        except KeyError:
            return None
        return User(entry.pw_uid, entry.pw_gid, Path(entry.pw_dir))

    @contextmanager
    def acting_as(uid: int, gid: int) -> Iterator[None]:
        """Drop root's privileges, so that new files belong to the user and the user's symlinks lead only where the user
        may write."""
        if not is_root() or uid == 0 or in_user_namespace():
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

    def keep_private(folder: Path) -> None:
        """Make this user the directory's owner, and close it to others. Raises OSError."""
        found, own = folder.stat(), os.geteuid()
        if found.st_uid != own:
            os.chown(folder, own, -1)
        if found.st_mode & 0o077:
            folder.chmod(0o700)

    def copy_access(original: os.stat_result, path: Path, *, private: bool) -> int | None:
        """Give a file the mode and, if allowed, the owner of another. With `private`, other users lose their access.
        Returns the mode if it differs from the original's. Raises OSError."""
        with suppress(PermissionError):
            os.chown(path, original.st_uid, original.st_gid)
        is_narrowed = private and original.st_mode & 0o077
        mode = original.st_mode & (0o700 if is_narrowed else 0o7777)
        path.chmod(mode)
        return mode if is_narrowed else None


def is_root() -> bool:
    return effective_ids()[0] == 0
