"""The C library of Linux."""

import errno
import sys
from functools import cache
from typing import Any


@cache
def libc() -> Any:
    """Its functions leave their error in `ctypes.get_errno`. Raises OSError on other systems."""
    if sys.platform == "linux":
        import ctypes  # slow to import, and every command imports this module

        return ctypes.CDLL(None, use_errno=True)
    else:
        raise OSError(errno.ENOSYS, "this needs Linux")
