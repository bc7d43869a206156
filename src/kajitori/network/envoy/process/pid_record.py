"""Records the Envoy processes of a directory, so that a later agent can adopt them."""

import contextlib
import json
from collections.abc import Iterable
from dataclasses import asdict
from pathlib import Path

from kajitori.kit.files import replace_file
from kajitori.kit.process_identity import ProcessIdentity, identify

RECORD_FILE = "envoy.json"


def write_record(directory: Path, process: ProcessIdentity, settings: str, before: Iterable[ProcessIdentity]) -> None:
    """`before` are those that end when this one is ready."""
    record = {**asdict(process), "settings": settings, "before": [asdict(old) for old in before]}
    replace_file(directory / RECORD_FILE, json.dumps(record).encode())


def read_record(directory: Path) -> tuple[list[ProcessIdentity], str]:
    """The living processes, the newest first, and the settings that it was started with; "" when it is gone."""
    try:
        record = json.loads((directory / RECORD_FILE).read_text())
        every = (record, *record.get("before", ()))
        newest, *before = [ProcessIdentity(found["pid"], found["start_ticks"]) for found in every]
    except OSError, ValueError, KeyError:
        return [], ""
    alive = [process for process in (newest, *before) if process.is_alive()]
    return alive, record.get("settings", "") if newest in alive else ""


def without_directory(directory: Path) -> list[ProcessIdentity]:
    """The Envoy processes of a directory that was deleted, and their record with it."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (
                str((process / "cwd").readlink()) == f"{directory} (deleted)"
                and b"--disable-hot-restart" in (process / "cmdline").read_bytes().split(b"\0")
                and (process / "ns/net").samefile("/proc/self/ns/net")
                and (identity := identify(int(process.name)))
            ):
                found.append(identity)
    return found
