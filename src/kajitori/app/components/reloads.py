"""Applies changes in the API server's configuration files while it runs.

Static tokens, the audit policy and the kubeconfigs of webhooks are read only at the start, as upstream does it.
"""

from collections.abc import Iterator, Sequence

from kajitori.apiserver.external.reload import Reload, Reloader, ReloadMetrics
from kajitori.apiserver.http.tls import ServingTls
from kajitori.apiserver.wiring import Security
from kajitori.app.settings.apiserver import ServerSettings
from kajitori.app.wiring.encrypted_store import Encrypted
from kajitori.configuration.section import read_file
from kajitori.kit.clock import Clock
from kajitori.kit.exposition import Family


class Reloads:
    """Created before the server is ready, so that its metrics exist from the first scrape."""

    def __init__(self, settings: ServerSettings, encrypted: Encrypted | None, clock: Clock) -> None:
        self._settings = settings
        self._encrypted = encrypted
        self._clock = clock
        named = {
            "authentication_config_controller": settings.authentication_file,
            "authorization_config_controller": settings.authorization_file,
            "encryption_config_controller": settings.encryption_file if settings.reloads_encryption else None,
        }
        self._metrics = {
            name: ReloadMetrics(name, clock, read_file(path)) for name, path in named.items() if path is not None
        }

    @property
    def families(self) -> Iterator[Family]:
        for metrics in self._metrics.values():
            yield from metrics.families()

    def reloader(self, guard: Security, tls: ServingTls, read_s: float) -> Reloader:
        """`read_s` is when this process began to read the files. Filling the cache may have taken long since."""
        reloads = [*self._configurations(guard), *self._certificates(guard, tls)]
        for reload in reloads:
            reload.recheck_since(read_s)
        return Reloader(reloads, self._clock)

    def _configurations(self, guard: Security) -> Iterator[Reload]:
        settings = self._settings

        async def authenticate() -> None:
            guard.access.authenticate_by(settings.read_authentication())

        async def authorize() -> None:
            guard.access.authorize_by(settings.read_authorization())

        if (path := settings.authentication_file) is not None:
            metrics = self._metrics["authentication_config_controller"]
            yield Reload("the authentication configuration", (path,), authenticate, metrics)
        if (path := settings.authorization_file) is not None:
            metrics = self._metrics["authorization_config_controller"]
            yield Reload("the authorization configuration", (path,), authorize, metrics)
        path, encrypted = settings.encryption_file, self._encrypted
        if settings.reloads_encryption and path is not None and encrypted is not None:

            async def encrypt() -> None:
                await encrypted.storage.use(encrypted.read(path))

            metrics = self._metrics["encryption_config_controller"]
            yield Reload("the encryption configuration", (path,), encrypt, metrics)

    def _certificates(self, guard: Security, tls: ServingTls) -> Sequence[Reload]:
        async def shown() -> None:
            tls.reload()

        found = [Reload("the TLS certificates", tls.settings.files, shown)]
        return [*found, Reload("the client CAs", guard.trust_files, guard.reload_trust)]
