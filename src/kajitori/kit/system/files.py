"""Renames, flushes and installs files. Functions raise OSError."""

import os
import sys
from contextlib import suppress
from pathlib import Path

_F_FULLFSYNC = 51
REPLACES_OPEN_FILES = sys.platform != "win32"
"""Whether a file can be replaced or deleted while a process has it open."""


def identify_file(descriptor: int) -> str:
    """Return a file's file system and inode. The device number would be the same for a disk that replaces another."""
    status = os.fstat(descriptor)
    if sys.platform == "win32":
        file_system = status.st_dev
    else:
        file_system = os.fstatvfs(descriptor).f_fsid or status.st_dev
    return f"{file_system}:{status.st_ino}"


def flush_descriptor(descriptor: int) -> None:
    """On macOS, fsync leaves the data in the drive's cache."""
    os.fsync(descriptor)
    if sys.platform == "darwin":
        import fcntl

        with suppress(OSError):  # network file systems lack it
            fcntl.fcntl(descriptor, _F_FULLFSYNC)


if sys.platform == "win32":
    import time

    _RETRIES, _RETRY_S = 100, 0.02
    _ZIP_EPOCH = "315532800"

    def replace(source: Path, target: Path) -> None:
        for _ in range(_RETRIES):
            try:
                source.replace(target)
                return
            except PermissionError:  # a reader or a virus scanner has one of them open
                time.sleep(_RETRY_S)
        source.replace(target)

    def flush(path: Path) -> None:
        if not path.is_dir():  # NTFS writes directory entries to its journal, and cannot be asked to flush them
            with path.open("r+b") as file:
                os.fsync(file.fileno())

    def open_directory(path: Path) -> int:
        raise PermissionError(f"Windows has no descriptors of directories: {path}")

    def is_writable(path: Path) -> bool:
        return os.access(path, os.W_OK)

    def program_name(name: str) -> str:
        return f"{name}.exe"

    def python_launcher(module: str, function: str) -> bytes:
        import tempfile

        from distlib.scripts import ScriptMaker

        os.environ.setdefault("SOURCE_DATE_EPOCH", _ZIP_EPOCH)  # for the same content every time
        with tempfile.TemporaryDirectory() as folder:
            maker = ScriptMaker(None, folder)
            maker.variants = {""}
            (made,) = maker.make(f"launcher = {module}:{function}")
            return Path(made).read_bytes()

    def program_launcher(program: Path) -> bytes:
        return program.read_bytes()

else:

    def replace(source: Path, target: Path) -> None:
        """Rename a file in one step, even if `target` exists."""
        source.replace(target)

    def flush(path: Path) -> None:
        """Wait until a file's content, or a directory's entries, are on disk."""
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        try:
            flush_descriptor(descriptor)
        finally:
            os.close(descriptor)

    def open_directory(path: Path) -> int:
        return os.open(path, os.O_RDONLY | os.O_DIRECTORY)

    def is_writable(path: Path) -> bool:
        """For the effective user."""
        return os.access(path, os.W_OK, effective_ids=True)

    def program_name(name: str) -> str:
        """The file name of a program."""
        return name

    def python_launcher(module: str, function: str) -> bytes:
        """The content of a program that calls a function with this interpreter. `sys.argv[0]` is its path."""
        code = f"import sys; del sys.argv[0]; from {module} import {function}; {function}()"
        return _script(sys.executable, "-P", "-c", code, arguments='"$0" "$@"')

    def program_launcher(program: Path) -> bytes:
        """The content of a program that does the same as another one."""
        return _script(str(program))

    def _script(*command: str, arguments: str = '"$@"') -> bytes:
        import shlex

        return f"#!/bin/sh\nexec {shlex.join(command)} {arguments}\n".encode()
