"""The credentials of a client: a token, a name and a password, or a certificate; and the user it impersonates."""

import ssl
from collections.abc import Mapping
from pathlib import Path
from urllib.parse import quote

from kajitori.client.basic_auth import basic_authorization
from kajitori.client.interface import Disconnected
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.client.trusted_cas import trusting, trusting_any_server
from kajitori.kit.clock import Clock
from kajitori.kit.files import private_copy

# Projected tokens are rotated by the kubelet well before they expire; upstream's client reads them again as often.
TOKEN_FILE_AGE_S_MAX = 60.0


class Authorization:
    """The value of the Authorization header. A token in a file is read again, because it may be rotated."""

    def __init__(self, access: ClusterAccess, clock: Clock) -> None:
        self._token = access.token
        self._file = Path(access.token_file) if access.token_file else None
        self._clock = clock
        self._read_at_s = -TOKEN_FILE_AGE_S_MAX
        self._basic = basic_authorization(access.username, access.password)

    def current(self) -> str:
        """The header's value; empty if there is neither a token nor a name. Raises Disconnected."""
        now_s = self._clock.monotonic()
        needs_reading = not self._token or now_s - self._read_at_s >= TOKEN_FILE_AGE_S_MAX
        if self._file is not None and needs_reading:
            try:
                # If the file is empty or unreadable for a moment, the last token stays in use.
                self._token = self._file.read_text().strip() or self._token
            except OSError as error:
                if not self._token:
                    raise Disconnected(f"cannot read the token file {self._file}: {error.strerror}") from error
            self._read_at_s = now_s
        return f"Bearer {self._token}" if self._token else self._basic


_OF_HEADER_NAMES = "!#$&'*+^`|"
"""Characters that are allowed in a header's name but escaped in a URL's path (RFC 9110, 5.6.2)."""


def impersonation_headers(access: ClusterAccess) -> Mapping[str, str | tuple[str, ...]]:
    """The `Impersonate-*` headers of an access; none if it impersonates nobody."""
    impersonated = access.impersonated
    if impersonated is None:
        return {}
    headers: dict[str, str | tuple[str, ...]] = {"Impersonate-User": _value(impersonated.user)}
    if impersonated.uid:
        headers["Impersonate-Uid"] = _value(impersonated.uid)
    if impersonated.groups:
        headers["Impersonate-Group"] = tuple(map(_value, impersonated.groups))
    for key, values in impersonated.extra:
        headers[f"Impersonate-Extra-{quote(key, safe=_OF_HEADER_NAMES)}"] = tuple(map(_value, values))
    return headers


def _value(text: str) -> str:
    """Encode a header's value so that its UTF-8 bytes are sent, although headers are written as Latin-1."""
    return text.encode().decode("latin-1")


def show_certificate(context: ssl.SSLContext, access: ClusterAccess) -> None:
    """Load the client certificate and its key into a TLS context.

    The ssl module reads keys only from files, so they are briefly written to a private temporary file.
    """
    with private_copy(access.client_certificate + b"\n" + access.client_key) as pair:
        context.load_cert_chain(pair)


def tls_context(access: ClusterAccess) -> ssl.SSLContext:
    """Trust the cluster's CA (the system's when none is given) and show the client certificate, if any."""
    context = trusting_any_server() if access.insecure_skip_tls_verify else trusting(access.certificate_authority)
    context.set_alpn_protocols(["http/1.1"])
    if access.client_certificate:
        show_certificate(context, access)
    return context
