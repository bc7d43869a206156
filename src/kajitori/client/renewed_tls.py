"""The address of a server with the TLS context for it, which follows the certificates in a kubeconfig."""

import ssl
from dataclasses import replace

from kajitori.client.connection import Address
from kajitori.client.credentials import tls_context
from kajitori.client.kubeconfig import ClusterAccess, KubeconfigError, Origin, read_kubeconfig
from kajitori.kit.clock import Clock
from kajitori.kit.reread import Reread

LOOK_S = 2.0
"""How often a client in use looks whether its kubeconfig has changed. A new CA waits for this at each step."""


class RenewedAddress:
    """`current` is the address for the next connection. Open connections keep the certificates they began with."""

    def __init__(self, address: Address, access: ClusterAccess | None, clock: Clock) -> None:
        """Without an access the connections are plain HTTP. Certificates that no kubeconfig holds never change."""
        self._clock = clock
        self._looked_s = clock.monotonic()
        self._tls: Reread[ssl.SSLContext] | None = None
        if access is not None and (origin := access.origin) is not None:
            self._tls = Reread(origin.files, lambda: tls_context(_fresh(access, origin)))
            address = replace(address, tls=self._tls.current())
        elif access is not None:
            address = replace(address, tls=tls_context(access))
        self._address = address

    def current(self) -> Address:
        now_s = self._clock.monotonic()
        if self._tls is not None and now_s - self._looked_s >= LOOK_S:
            self._looked_s = now_s
            tls = self._tls.current()
            if tls is not self._address.tls:
                self._address = replace(self._address, tls=tls)
        return self._address


def _fresh(access: ClusterAccess, origin: Origin) -> ClusterAccess:
    """The access with the certificates that its kubeconfig has now. Raises ValueError."""
    try:
        found = read_kubeconfig(origin.files[0], origin.context)
    except KubeconfigError as error:
        raise ValueError(str(error)) from error
    fresh = replace(access, certificate_authority=found.certificate_authority)
    if not access.client_certificate:  # the client shows tokens only
        return fresh
    return replace(fresh, client_certificate=found.client_certificate, client_key=found.client_key)
