"""Parses the messages of classes that protoc generated."""

from typing import Any

from google.protobuf.message import DecodeError

from kajitori.rpc.status import RpcError


def parse(kind: Any, message: bytes) -> Any:
    """Raises RpcError."""
    try:
        return kind.FromString(message)
    except DecodeError as error:
        raise RpcError("Internal", f"cannot parse the message: {error}") from None
