"""The user on whose behalf a command edits files in a home directory: under sudo, the one who invoked it."""

import os
from pathlib import Path

from kajitori.kit.system.users import User, effective_ids, is_root, user_of


def sudo_user() -> User | None:
    """The user who ran this command with sudo. None in a root shell, even if sudo opened it."""
    uid, words = os.environ.get("SUDO_UID", ""), os.environ.get("SUDO_COMMAND", "").split()
    program = Path(words[0]).name if words else ""
    is_shell = program == "su" or (len(words) == 1 and program in ("sh", "bash", "dash", "zsh", "fish", "ksh", "tcsh"))
    if not is_root() or not uid.isdecimal() or not int(uid) or is_shell:
        return None
    return user_of(int(uid))


def invoking_user() -> User:
    return sudo_user() or User(*effective_ids(), Path.home())
