"""Limits on the time and memory that a client can use before its request is complete."""

from dataclasses import dataclass

from kajitori.apiserver.memory_budget import DEFAULT_BYTES


@dataclass(frozen=True, slots=True)
class Limits:
    """A client that exceeds a limit gets a response (431, 413, 408) where that still makes sense, and is then
    disconnected."""

    header_bytes_max: int = 128 * 1024
    """A service account token and its impersonation headers stay below 16 KiB."""
    body_bytes_max: int = 3 * 1024 * 1024
    """Upstream's limit for a decoded request."""
    handshake_timeout_s: float = 32.0
    """The same time as for a header: when many clients reconnect to a busy machine, those that time out would only
    retry."""
    header_timeout_s: float = 32.0
    """From the first byte of a request to the end of its header."""
    body_timeout_s: float = 60.0
    """From the first byte of a request to the end of its body."""
    idle_timeout_s: float = 180.0
    """Longest pause between two requests on one connection."""
    close_timeout_s: float = 30.0
    """From closing a connection to dropping it, if the client does not react. An upgraded connection has longer."""
    pipelined_max: int = 16
    """Most requests read ahead on one connection; reading pauses beyond that."""
    write_buffer_bytes: int = 32 * 1024
    """A stream with more unsent bytes counts as slow, and has to wait."""
    connections_max: int = 10_000
    """Further connections are closed at once."""
    memory_bytes: int = DEFAULT_BYTES
    """The memory budget of all clients together."""
