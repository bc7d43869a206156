"""Reads the message that a container left when it ended: its message file, or the end of its log."""

import os
from pathlib import Path

from kajitori.kubelet.runtime.log_lines import parse_line

FILE_BYTES_MAX = 4096
LOG_BYTES_MAX, LOG_LINES_MAX = 2048, 80
POD_BYTES_MAX = 12 * 1024
"""The limit for all containers of a pod together."""


def read_message(host_path: str, policy: str, log: Path, exit_code: int) -> str:
    """Return a container's termination message: its message file, or the end of its log if `policy` allows that."""
    text = ""
    if host_path:
        try:
            with Path(host_path).open("rb") as file:
                text = file.read(FILE_BYTES_MAX).decode(errors="replace")
        except OSError:
            text = ""
    if not text and policy == "FallbackToLogsOnError" and exit_code != 0:
        return log_tail(log)
    return text


def share_of(text: str, containers: int) -> str:
    """Truncate a termination message to one container's equal share of the pod's limit, `POD_BYTES_MAX`."""
    return text.encode()[: POD_BYTES_MAX // containers].decode(errors="ignore")


def log_tail(log: Path) -> str:
    """The last lines of a log, as the container wrote them."""
    try:
        with log.open("rb") as file:
            # Read only the end of the file, but more than the limit: each line also has a timestamp and a stream name.
            size = file.seek(0, os.SEEK_END)
            file.seek(max(0, size - 4 * LOG_BYTES_MAX))
            lines = file.readlines()[-LOG_LINES_MAX:]
    except OSError:
        return ""
    texts = [entry.content for line in lines if (entry := parse_line(line)) is not None]
    return b"".join(texts)[-LOG_BYTES_MAX:].decode(errors="replace")
