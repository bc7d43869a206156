"""Identifies the callers of a component's port by their certificates, with CAs that follow their files."""

import logging
from collections.abc import Callable, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any

from kajitori.api.values.pem import certificate_blocks
from kajitori.kit.clock import Clock
from kajitori.kit.reread import Reread
from kajitori.serving.handshake import Chain, sent_chain
from kajitori.serving.reviews import Caller

log = logging.getLogger(__name__)


class CertifiedCallers:
    """`read_cas` returns the CAs in PEM. It is called again when one of `files` has changed."""

    def __init__(self, clock: Clock, files: Sequence[Path], read_cas: Callable[[], bytes]) -> None:
        self._clock = clock
        self._files = files
        self._read_cas = read_cas

    @staticmethod
    def trusting(clock: Clock, bundle: Path | None) -> CertifiedCallers:
        """Trust the CAs of one file, or none."""
        if bundle is None:
            return CertifiedCallers(clock, (), bytes)
        return CertifiedCallers(clock, (bundle,), lambda: _read_bundle(bundle))

    def identify(self, connection: Any) -> Caller | None:
        """Return the user of a TLS connection, or None if it has no certificate that is valid now."""
        chain = sent_chain(connection)
        if not chain:
            return None
        try:
            verify = self._verifiers.current()
        except (OSError, ValueError) as error:  # at the first use, there are no earlier CAs to keep
            log.warning("cannot verify a client certificate: %s", error)
            return None
        return verify(chain)

    @cached_property
    def _verifiers(self) -> Reread[Callable[[Chain], Caller | None]]:
        # The controllers load `cryptography` only if a client sends a certificate.
        from kajitori.serving.client_certificates import ClientVerifier, read_caller

        return Reread(self._files, lambda: ClientVerifier(self._clock, self._read_cas(), read_caller).identify)


def _read_bundle(file: Path) -> bytes:
    """Return a file's CAs. Raises OSError, or ValueError if it has none, as while it is being written."""
    pem = file.read_bytes()
    if not certificate_blocks(pem):
        raise ValueError(f"{file} contains no PEM certificate")
    return pem
