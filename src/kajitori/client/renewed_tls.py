"""The address of a server with the TLS context for it, which follows the certificates in a kubeconfig."""

from dataclasses import replace

from kajitori.client.connection import Address
from kajitori.client.credentials import tls_context
from kajitori.client.kubeconfig import ClusterAccess, KubeconfigError, Origin, read_kubeconfig
from kajitori.kit.clock import Clock
from kajitori.kit.greeting import Greeting
from kajitori.kit.reread import Reread

CHECK_INTERVAL_S = 2.0
"""How often a client in use checks whether its kubeconfig has changed. A new CA waits for this at each step."""


class RenewedAddress:
    """A server's address with its current certificates.

    `current` is the address for the next connection. Open connections keep the certificates they began with.
    """

    def __init__(self, address: Address, access: ClusterAccess | None, clock: Clock) -> None:
        """Add the TLS settings of `access`; None means plain HTTP. Only certificates from a kubeconfig are reloaded."""
        self._clock = clock
        self._checked_s = clock.monotonic()
        self._renewed: Reread[Address] | None = None
        self._address = address
        if access is not None and (origin := access.origin) is not None:
            self._renewed = Reread(origin.files, lambda: _secured(address, _fresh(access, origin)))
            self._address = self._renewed.current()
        elif access is not None:
            self._address = _secured(address, access)

    def current(self) -> Address:
        now_s = self._clock.monotonic()
        if self._renewed is not None and now_s - self._checked_s >= CHECK_INTERVAL_S:
            self._checked_s = now_s
            self._address = self._renewed.current()
        return self._address


def _secured(address: Address, access: ClusterAccess) -> Address:
    """Return the address with a TLS context for these credentials.

    A Unix socket has no TLS handshake, so there the client certificate is sent in a first request, the "greeting".
    """
    greets = address.socket and access.client_certificate
    # The greeting names the client's IP address. That is the server's own, as it would be for TCP on this machine.
    greeting = Greeting(address.host, access.client_certificate, access.client_key).encode() if greets else b""
    return replace(address, tls=tls_context(access), greeting=greeting)


def _fresh(access: ClusterAccess, origin: Origin) -> ClusterAccess:
    """The access with the certificates that its kubeconfig has now. Raises ValueError."""
    try:
        reread = read_kubeconfig(origin.files[0], origin.context)
    except KubeconfigError as error:
        raise ValueError(str(error)) from error
    fresh = replace(access, certificate_authority=reread.certificate_authority)
    if not access.client_certificate:  # the client shows tokens only
        return fresh
    return replace(fresh, client_certificate=reread.client_certificate, client_key=reread.client_key)
