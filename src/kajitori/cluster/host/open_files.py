"""Sets the limit of open files: the usual 1,024 is less than the number of connections to serve."""

from kajitori.kit.system.resources import set_open_files_limit

OPEN_FILES = 1 << 20
"""The limit for all components and, because containerd inherits it, for containers. It is not higher because some
programs allocate memory for, or loop over, every possible descriptor."""


def open_as_many_files_as_allowed() -> None:
    """Without the privilege to raise the hard limit, that limit is used."""
    set_open_files_limit(OPEN_FILES)
