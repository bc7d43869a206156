"""The CRI log format: `<RFC 3339 time> <stdout|stderr> <P|F> <content>`; P is a part of a line, F its end."""

from dataclasses import dataclass

from kajitori.api.times import parse_timestamp


@dataclass(frozen=True, slots=True)
class LogEntry:
    timestamp: bytes
    stream: bytes
    content: bytes
    """The content with its newline, unless the line continues."""


def parse_line(line: bytes) -> LogEntry | None:
    """None for a line that is not in the format, such as one cut in half."""
    try:
        time, stream, tags, content = line.removesuffix(b"\n").split(b" ", 3)
        parse_timestamp(time.decode())
    except ValueError:
        return None
    if stream not in (b"stdout", b"stderr"):
        return None
    return LogEntry(time, stream, content if tags.split(b":")[0] == b"P" else content + b"\n")
