"""Replaces a file in one step: a reader sees the old content or the new, and a failure leaves the old."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from kajitori.kit.durability import sync_path
from kajitori.kit.system import files


def replace_file(path: Path, content: bytes, mode: int = 0o600, *, durable: bool = False) -> None:
    """Write a draft beside `path`, and rename it to `path`. `durable` waits until the change is on disk. Raises
    OSError."""
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_name(f".{path.name}.{os.getpid()}")
    try:
        with os.fdopen(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode), "wb") as file:
            file.write(content)
            if durable:
                file.flush()
                files.flush_descriptor(file.fileno())
        files.replace(draft, path)
    except BaseException:
        draft.unlink(missing_ok=True)
        raise
    if durable:
        sync_path(path.parent)


@contextmanager
def draft_of(path: Path, mode: int = 0o600) -> Iterator[Path]:
    """A new, empty file beside `path`, which is deleted unless it has been renamed. Raises OSError."""
    draft = path.with_name(f".{path.name[:50]}.{os.urandom(6).hex()}")
    draft.touch(mode, exist_ok=False)
    try:
        yield draft
    finally:
        draft.unlink(missing_ok=True)


@contextmanager
def private_copy(content: bytes) -> Iterator[Path]:
    """A temporary file that only this user can read, for a library that takes secrets only from files."""
    import tempfile

    descriptor, name = tempfile.mkstemp(prefix="kajitori-")
    try:
        with os.fdopen(descriptor, "wb") as file:
            file.write(content)
        yield Path(name)
    finally:
        Path(name).unlink()


def reset_umask() -> None:
    """Use the umask of a system service. The shell's would decide the mode of `/` and of volumes in containers."""
    os.umask(0o022)


def nearest_directory(path: Path) -> Path:
    """The path itself, or its nearest parent that exists."""
    return next(each for each in (path, *path.parents) if each.is_dir())
