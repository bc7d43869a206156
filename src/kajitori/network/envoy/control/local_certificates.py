"""Issues and renews the certificates of local hosts. They exist only in this process and in Envoy."""

import logging
from collections.abc import Callable, Container
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from kajitori.kit.clock import Clock
from kajitori.kit.duty import Duty, Problems, describe_error
from kajitori.network.envoy.resources.certificates import Certificate, certificate_name, certificate_resource

if TYPE_CHECKING:
    from kajitori.network.envoy.control.local_ca import LocalCa

logger = logging.getLogger(__name__)

CHECK_S = 30.0
"""No timer waits for a renewal itself, because timers stop while a laptop sleeps."""
RENEWAL_S = 30 * 86400.0
"""A third of a certificate's lifetime."""


@dataclass(frozen=True, slots=True)
class _Issued:
    certificate: Certificate
    issuer: LocalCa
    at_s: float


class LocalCertificates:
    """The certificates for one `kind` of object. The CA in `directory` is created when the first one is needed."""

    def __init__(self, directory: Path, kind: str, clock: Clock, problems: Problems | None = None) -> None:
        self._directory = directory
        self._kind = kind
        self._clock = clock
        self._duty = Duty(f"local {kind} certificates", logger, clock, problems)
        self._ca: LocalCa | None = None
        self._failure = ""
        """Why the CA could not be opened since the last check."""
        self._issued: dict[str, _Issued] = {}

    def find(self, host: str) -> Certificate | str:
        """Return the host's certificate, or the reason why it has none. If a renewal fails, the old one stays."""
        if self._ca is None and not self._failure:
            self._open_ca()
        issued = self._issued.get(host)
        if self._ca is not None and (issued is None or self._is_due(issued)):
            now_s = self._clock.now()
            # The name stays the same, so a renewal changes no listener and ends no connection.
            name = certificate_name(f"local {self._kind}", host.replace("*", "_"))
            resource = certificate_resource(name, *self._ca.issue(host, now_s))
            issued = self._issued[host] = _Issued(Certificate(resource, frozenset([host])), self._ca, now_s)
        return issued.certificate if issued else self._failure

    def retain(self, names: Container[str]) -> None:
        """Forget the certificates that Envoy no longer needs. `names` are those of its resources."""
        self._issued = {host: one for host, one in self._issued.items() if one.certificate.resource["name"] in names}

    async def run(self, changed: Callable[[], None]) -> None:
        """Call `changed` whenever `find` may return something else than before, until cancelled."""
        while True:
            await self._clock.sleep(CHECK_S)
            had_failed = bool(self._failure)
            self._ca, self._failure = None, ""
            if self._issued:
                self._open_ca()  # the user may have replaced it
            elif not had_failed:
                self._duty.succeed()
            if had_failed or any(map(self._is_due, self._issued.values())):
                changed()

    def _open_ca(self) -> None:
        from kajitori.network.envoy.control.local_ca import open_local_ca

        try:
            self._ca = open_local_ca(self._directory, self._clock.now())
        except Exception as error:  # all other hosts must still be served
            self._failure = describe_error(error)
            self._duty.fail(error, is_final=True)
        else:
            self._duty.succeed()

    def _is_due(self, issued: _Issued) -> bool:
        if self._ca is None:
            return False
        age_s = self._clock.now() - issued.at_s
        return issued.issuer.certificate != self._ca.certificate or not 0 <= age_s < RENEWAL_S
