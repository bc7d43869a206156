"""PEM as Go reads it: blocks may stand among other text, and blocks that cannot be decoded are skipped."""

import base64
import binascii
import warnings
from collections.abc import Iterable, Iterator
from itertools import dropwhile
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:  # it is slow to import
    from cryptography.x509 import Certificate

_BEGIN, _END, _DASHES = b"-----BEGIN ", b"-----END ", b"-----"

# Go accepts the serial number 0. pyproject.toml excludes the versions of `cryptography` that may reject it.
warnings.filterwarnings("ignore", "Parsed a (negative )?serial number", module=r"kajitori\.")


class Block(NamedTuple):
    type: str
    has_headers: bool
    der: bytes


def blocks(text: bytes) -> Iterator[Block]:
    """The blocks of a text. Each reaches from an END line back to the nearest BEGIN line."""
    lines = [line.removesuffix(b"\r").rstrip(b" \t") for line in text.split(b"\n")]
    begin = None
    for number, line in enumerate(lines):
        if line.startswith(_BEGIN):
            begin = number
        elif line.startswith(_END) and begin is not None:
            if block := _decode(lines[begin : number + 1]):
                yield block
            begin = None


def certificate_blocks(text: bytes) -> list[bytes]:
    """The DER of the certificates in a CA bundle. Other parsers also take one that is commented out."""
    return [block.der for block in blocks(text) if block.type == "CERTIFICATE" and not block.has_headers]


def certificate(der: bytes) -> Certificate | None:
    """None if the certificate or one of its extensions is malformed."""
    from cryptography import x509

    try:
        found = x509.load_der_x509_certificate(der)
        _ = found.extensions
    except ValueError, x509.InvalidVersion, x509.DuplicateExtension, x509.UnsupportedGeneralNameType:
        return None
    return found


def load_bundle(text: bytes) -> list[Certificate]:
    """The certificates in a CA bundle. Raises ValueError if there is none, or one is malformed."""
    from cryptography import x509

    if not (found := certificate_blocks(text)):
        raise ValueError("no complete block begins with the line -----BEGIN CERTIFICATE-----")
    return [x509.load_der_x509_certificate(der) for der in found]


def certificates_text(ders: Iterable[bytes]) -> bytes:
    lines = []
    for text in map(base64.b64encode, ders):
        body = (text[at : at + 64] for at in range(0, len(text), 64))
        lines += [_BEGIN + b"CERTIFICATE" + _DASHES, *body, _END + b"CERTIFICATE" + _DASHES]
    return b"".join(line + b"\n" for line in lines)


def _decode(lines: list[bytes]) -> Block | None:
    first, *body, last = lines
    type = first[len(_BEGIN) : -len(_DASHES)]
    if not first.endswith(_DASHES) or last != _END + type + _DASHES:
        return None
    content = list(dropwhile(lambda line: b":" in line, body))
    try:
        der = base64.b64decode(b"".join(content).translate(None, b" \t\r"), validate=True)
    except binascii.Error:
        return None
    return Block(type.decode("utf-8", "replace"), len(content) < len(body), der)
