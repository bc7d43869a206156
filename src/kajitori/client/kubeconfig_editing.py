"""Reads and edits a user's kubeconfig file, as kubectl does: under its lock file, and without keeping comments."""

import copy
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from kajitori.api.yaml_documents import YamlError, dump_yaml, load_yaml_documents
from kajitori.kit.console import warn
from kajitori.kit.encodings import NotText, read_text
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.kit.system.files import is_writable
from kajitori.kit.system.users import copy_access

Document = dict[str, Any]

LISTS = {"clusters": "cluster", "users": "user", "contexts": "context"}
"""The lists of a kubeconfig, each with the key under which an entry has its content."""
LOCK_ATTEMPTS, LOCK_RETRY_S = 20, 0.1


def read_document(path: Path) -> Document:
    """The file's content; empty if the file is missing or empty. Raises CommandError, OSError."""
    try:
        documents = load_yaml_documents(read_text(path))
    except FileNotFoundError:
        return {}
    except (YamlError, NotText) as error:
        raise _invalid(path, str(error)) from error
    document = documents[0] if documents else {}
    if len(documents) > 1 or not isinstance(document, dict) or document.get("kind", "Config") != "Config":
        raise _invalid(path, "it must be one YAML document of kind Config")
    for name in LISTS:
        entries = document.get(name) or []
        if not isinstance(entries, list) or not all(isinstance(entry, dict) for entry in entries):
            raise _invalid(path, f"`{name}` must be a list of named entries")
    return document


def _invalid(path: Path, reason: str) -> CommandError:
    return CommandError(f"{path} is not a valid kubeconfig ({reason}): fix it, or set KUBECONFIG to another file")


@contextmanager
def editing(path: Path, *, adds_credentials: bool) -> Iterator[Document]:
    """Lock a kubeconfig and yield its content, which is written back atomically if the block changes it.

    A symlink, the owner and the mode are kept, but with `adds_credentials` other users lose access. Raises
    CommandError, OSError.
    """
    target = Path(os.path.realpath(path))
    if target.exists() and not (target.is_file() and is_writable(target)):
        raise CommandError(f"{path} is not a writable file: change its permissions, or set KUBECONFIG to another file")
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    with _locked(path):
        before = read_document(target)
        document = copy.deepcopy(before)
        yield document
        if document != before:
            _write(target, dump_yaml(document), private=adds_credentials)


def _write(target: Path, content: bytes, *, private: bool) -> None:
    """Replace a kubeconfig atomically, and keep its owner and mode. With `private`, other users lose access."""
    old_stat = target.stat() if target.exists() else None
    replace_file(target, content, durable=True)
    if old_stat is None:
        return
    changed_mode = copy_access(old_stat, target, private=private)  # None if the mode is the same as before
    if changed_mode is not None:
        warn(f"changed the mode of {target} to {changed_mode:04o}, because it now contains the administrator's key")


@contextmanager
def _locked(path: Path) -> Iterator[None]:
    """Hold kubectl's lock file, so that neither program overwrites the other's edit. Raises CommandError."""
    lock = path.with_name(f"{path.name}.lock")
    for _ in range(LOCK_ATTEMPTS):
        with suppress(FileExistsError):
            lock.touch(mode=0o600, exist_ok=False)
            break
        time.sleep(LOCK_RETRY_S)
    else:
        raise CommandError(f"{path} is locked by another program: try again, or delete {lock} if none is running")
    try:
        yield
    finally:
        lock.unlink(missing_ok=True)
