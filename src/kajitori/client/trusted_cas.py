"""The TLS contexts of all outgoing connections."""

import ssl

_accepts_common_name = False


def accept_common_names() -> None:
    """Makes this process accept, with a warning, a server whose name is only in its certificate's Common Name.

    This is `--accept-common-name`, for webhooks whose certificates have no alternative names."""
    global _accepts_common_name
    _accepts_common_name = True


def trusting(cas: bytes, *, with_host_cas: bool = False) -> ssl.SSLContext:
    """Return a TLS context that verifies servers as Go does, against the CAs in the PEM bundle `cas`.

    The host's CAs are trusted if `cas` is empty, or `with_host_cas` is set. Raises ValueError if `cas` is not empty but
    has no certificate, so that a damaged bundle never falls back to the host's CAs.
    """
    # cryptography is slow to import, and the playground has no TLS.
    from kajitori.client.server_certificates.context import VerifyingContext

    return VerifyingContext(cas, with_host_cas=with_host_cas or not cas, accepts_common_name=_accepts_common_name)


def trusting_any_server() -> ssl.SSLContext:
    """A context that verifies nothing, as with `insecure-skip-tls-verify`."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context
