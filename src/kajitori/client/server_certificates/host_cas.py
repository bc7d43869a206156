"""The CAs that this machine trusts."""

import ssl
from contextlib import suppress
from functools import cache
from pathlib import Path

from cryptography import x509

from kajitori.client.server_certificates.certificate import read_bundle


def read_host_cas() -> tuple[x509.Certificate, ...]:
    """Return the CA certificates that this machine trusts. As in Go, a process reads them only once.

    They come from OpenSSL's default file and directory (or SSL_CERT_FILE and SSL_CERT_DIR), and from Windows' store.
    """
    paths = ssl.get_default_verify_paths()
    return _read(paths.cafile, paths.capath)


@cache
def _read(bundle: str | None, directory: str | None) -> tuple[x509.Certificate, ...]:
    """Return the CAs in a bundle file, in a directory and in Python's default context, each of them once."""
    files = {Path(bundle)} if bundle else set()
    if directory:
        files.update(Path(directory).glob("*.[0-9]"))  # the links that OpenSSL reads
    texts = []
    for file in files:
        with suppress(OSError):
            texts.append(file.read_bytes())
    stored = ssl.create_default_context().get_ca_certs(binary_form=True)
    texts += (ssl.DER_cert_to_PEM_cert(each).encode() for each in stored)
    return tuple(dict.fromkeys(read_bundle(b"\n".join(texts))))
