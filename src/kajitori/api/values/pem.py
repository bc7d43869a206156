"""PEM as Go reads it: blocks may stand among other text, and blocks that cannot be decoded are skipped."""

import base64
import binascii
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:  # it is slow to import
    from cryptography.x509 import Certificate

_BEGIN, _END, _DASHES = b"-----BEGIN ", b"-----END ", b"-----"


class Block(NamedTuple):
    type: str
    has_headers: bool
    der: bytes


def blocks(text: bytes) -> Iterator[Block]:
    at = 0
    while (begin := _line_start(text, _BEGIN, at)) >= 0:
        end_of_line = text.find(b"\n", begin)
        end = _line_start(text, _END, begin)
        if end_of_line < 0 or end < 0:
            return
        at = text.find(b"\n", end) + 1 or len(text)
        first, last = text[begin:end_of_line].rstrip(), text[end:at].rstrip()
        type = first[len(_BEGIN) : -len(_DASHES)]
        if not first.endswith(_DASHES) or last != _END + type + _DASHES:
            continue
        body = text[end_of_line + 1 : end]
        head, blank, rest = body.partition(b"\n\n")
        has_headers = bool(blank) and all(b":" in line for line in head.splitlines())
        try:
            der = base64.b64decode(b"".join((rest if has_headers else body).split()), validate=True)
        except binascii.Error:
            continue
        yield Block(type.decode("utf-8", "replace"), has_headers, der)


def certificate(der: bytes) -> "Certificate | None":
    """None if the certificate or one of its extensions is malformed."""
    from cryptography import x509

    try:
        found = x509.load_der_x509_certificate(der)
        _ = found.extensions
    except (ValueError, x509.InvalidVersion, x509.DuplicateExtension, x509.UnsupportedGeneralNameType):
        return None
    return found


def certificates_text(ders: Iterable[bytes]) -> bytes:
    lines = []
    for text in map(base64.b64encode, ders):
        body = (text[at : at + 64] for at in range(0, len(text), 64))
        lines += [_BEGIN + b"CERTIFICATE" + _DASHES, *body, _END + b"CERTIFICATE" + _DASHES]
    return b"".join(line + b"\n" for line in lines)


def _line_start(text: bytes, what: bytes, at: int) -> int:
    """The position of the first line that begins with `what`; -1 when there is none."""
    while (found := text.find(what, at)) > 0 and text[found - 1 : found] != b"\n":
        at = found + 1
    return found
