"""client-go's rules for a response: when to send the request again, and how to decompress the body."""

import gzip
import io
import zlib
from http import HTTPStatus

RETRIES_MAX = 10
RETRY_AFTER_S_MAX = 60
"""A response that asks for a longer wait is final."""
DECOMPRESSED_BYTES_MAX = 1 << 30
_PIECE_BYTES = 1 << 20


def retry_delay_s(status: int, retry_after: str) -> int | None:
    """The seconds to wait before sending a request again; None if the response is final."""
    is_temporary = status == HTTPStatus.TOO_MANY_REQUESTS or status >= HTTPStatus.INTERNAL_SERVER_ERROR
    if is_temporary and retry_after.isdecimal() and float(retry_after) <= RETRY_AFTER_S_MAX:
        return int(float(retry_after))
    return None


def decompress(body: bytes) -> bytes:
    """Decompress a gzip body. Raises OSError if it is damaged or exceeds `DECOMPRESSED_BYTES_MAX`."""
    plain = bytearray()
    try:
        with gzip.open(io.BytesIO(body)) as stream:
            while piece := stream.read(_PIECE_BYTES):
                plain += piece
                if len(plain) > DECOMPRESSED_BYTES_MAX:
                    raise OSError(f"the response is larger than {DECOMPRESSED_BYTES_MAX >> 20} MiB")
    except (EOFError, zlib.error, gzip.BadGzipFile) as error:
        raise OSError(f"the response cannot be decompressed: {error}") from error
    return bytes(plain)
