"""Reads certificates and their extensions."""

import re
import ssl
import warnings
from contextlib import suppress
from typing import TypeVar

from cryptography import x509

E = TypeVar("E", bound=x509.ExtensionType)

_PEM_BLOCK = re.compile(rb"-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----")
MALFORMED = (ValueError, TypeError, x509.InvalidVersion, x509.DuplicateExtension, x509.UnsupportedGeneralNameType)
"""`cryptography` raises these for a field that it cannot parse, which may be when the field is first read."""

# Several public CAs have the serial number 0, which Go accepts.
warnings.filterwarnings("ignore", "Parsed a (negative )?serial number", module=r"kajitori\.")


class Untrusted(ssl.SSLCertVerificationError):
    """A server's certificate is rejected. The message has Go's wording, because users search for it."""

    def __init__(self, reason: str) -> None:
        super().__init__(ssl.SSL_ERROR_SSL, f"x509: {reason}")
        self.verify_message = self.strerror or ""


def read_bundle(pem: bytes) -> list[x509.Certificate]:
    """The certificates of a PEM text. Other text and damaged blocks are skipped, as Go skips them."""
    certificates = []
    for block in _PEM_BLOCK.findall(pem):
        with suppress(*MALFORMED):
            certificates.append(x509.load_pem_x509_certificate(block))
    return certificates


def extension(certificate: x509.Certificate, kind: type[E]) -> E | None:
    try:
        return certificate.extensions.get_extension_for_class(kind).value
    except x509.ExtensionNotFound:
        return None


def common_name(certificate: x509.Certificate) -> str:
    """Return the Common Name of the certificate's subject, or "" if it has none."""
    names = certificate.subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
    return str(names[-1].value) if names else ""
