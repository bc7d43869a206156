"""Keeps a credential that expires, such as that of a plugin, and gets the next one."""

import math
import threading
from collections.abc import Callable
from dataclasses import dataclass, field

from kajitori.client.interface import Disconnected
from kajitori.configuration.section import BadConfiguration

RENEWAL_PAUSE_S = 10.0
"""A plugin that fails, or whose credentials are all rejected, does not run more often than this."""


@dataclass(frozen=True, slots=True, repr=False)
class Credential:
    """A token, a PEM certificate with its key, or both."""

    token: str = ""
    certificate: bytes = b""
    key: bytes = b""
    expires_s: float = field(default=math.inf, compare=False)


class CredentialProvider:
    """Holds the current credential, and renews it with `fetch`.

    Thread-safe: requests that fail together cause one renewal. `fetch` blocks, and raises BadConfiguration.
    """

    def __init__(self, fetch: Callable[[], Credential], first: Credential) -> None:
        self.credential = first
        self._fetch = fetch
        self._lock = threading.Lock()
        self._paused_at_s = -math.inf
        self._error = ""

    def renew(self, used: Credential, now_s: float) -> bool:
        """Replace the credential `used`, which has expired or was rejected. Raises Disconnected.

        Returns whether the current credential now differs from `used`, so that a retry makes sense.
        """
        with self._lock:
            is_current = self.credential is used  # otherwise another request has renewed it already
            is_paused = abs(now_s - self._paused_at_s) < RENEWAL_PAUSE_S  # abs: the clock may have been set back
            if is_current and not is_paused:
                self._paused_at_s = now_s
                try:
                    self.credential = self._fetch()
                    self._error = ""
                except BadConfiguration as error:
                    self._error = f"cannot renew the credentials: {error}"
            if self._error:
                raise Disconnected(self._error)
            return self.credential != used

    def note_accepted(self, used: Credential) -> None:
        """Record that the server has accepted a credential. Its next renewal need not wait for `RENEWAL_PAUSE_S`."""
        if used is self.credential and not self._error:
            self._paused_at_s = -math.inf
