"""The status that ends a gRPC call, in the trailers `grpc-status` and `grpc-message`."""

from collections.abc import Mapping
from urllib.parse import quote, unquote

CODES = (
    *("OK", "Canceled", "Unknown", "InvalidArgument", "DeadlineExceeded", "NotFound", "AlreadyExists"),
    *("PermissionDenied", "ResourceExhausted", "FailedPrecondition", "Aborted", "OutOfRange", "Unimplemented"),
    *("Internal", "Unavailable", "DataLoss", "Unauthenticated"),
)
"""The names of the codes by number, spelled as in Go."""
_BY_NUMBER = {b"%d" % number: code for number, code in enumerate(CODES)}
_BY_HTTP_STATUS = {
    b"400": "Internal",
    b"401": "Unauthenticated",
    b"403": "PermissionDenied",
    b"404": "Unimplemented",
    **dict.fromkeys((b"429", b"502", b"503", b"504"), "Unavailable"),
}
_DETAILS_MAX = 2000
"""Clients limit the size of trailers, some to 8 kB."""


class RpcError(Exception):
    """A call has failed. `code` is one of `CODES`; the text is that of Go's programs."""

    def __init__(self, code: str, details: str) -> None:
        super().__init__(code, details)
        self.code = code
        self.details = details

    def __str__(self) -> str:
        return f"rpc error: code = {self.code} desc = {self.details}"


def trailers_of(error: RpcError | None) -> list[tuple[str, str]]:
    if error is None:
        return [("grpc-status", "0")]
    details = quote(error.details[:_DETAILS_MAX], errors="replace")
    return [("grpc-status", str(CODES.index(error.code))), ("grpc-message", details)]


def check_status(headers: Mapping[bytes, bytes]) -> None:
    """Raises RpcError unless a response's headers and trailers report success."""
    if (number := headers.get(b"grpc-status")) is None:
        status = headers.get(b":status", b"")
        details = f"the response has no gRPC status (HTTP status {status.decode('latin-1')})"
        raise RpcError(_BY_HTTP_STATUS.get(status, "Unknown"), details)
    if number != b"0":
        raise RpcError(_BY_NUMBER.get(number, "Unknown"), unquote(headers.get(b"grpc-message", b"")))
