"""TLS to servers outside the cluster, and the certificates that are accepted from them."""

import ssl


def trusting(cas: bytes) -> ssl.SSLContext:
    """Verifies a server by these CAs (PEM), by the host's when there are none. Raises ValueError, ssl.SSLError.

    Certificates are checked as Go checks them, because people make theirs for Go: a CA may be any certificate
    of a chain, and extensions that only RFC 5280 asks for may be missing. Python's defaults differ by version: from
    3.13 on they reject what `openssl req -x509` has made for years.
    """
    # Between the certificates there may be names in any language. A file with nothing else must not come to mean "no
    # CAs".
    context = ssl.create_default_context(cadata=cas.decode("ascii", "backslashreplace") or None)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context
