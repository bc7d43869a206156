"""The CAs that are trusted for client certificates of users, and for those of authenticating proxies."""

from dataclasses import dataclass
from pathlib import Path

from kajitori.apiserver.authn.anchors import Anchors
from kajitori.apiserver.authn.front_proxy import STANDARD, HeaderNames
from kajitori.apiserver.authn.pki_files import FRONT_PROXY_CLIENT


@dataclass(frozen=True, slots=True, kw_only=True)
class TrustSettings:
    """The values of --client-ca-file and --requestheader-*."""

    client_cas: Path | None = None
    """A bundle of CAs for clients, in addition to the cluster's own."""
    proxy_cas: Path | None = None
    """A bundle of CAs for proxies. It replaces the one that signs for our own aggregator."""
    proxy_names: tuple[str, ...] = (FRONT_PROXY_CLIENT,)
    """The accepted common names of proxies. If empty, every certificate that those CAs signed is accepted."""
    headers: HeaderNames = STANDARD


class Trust:
    """The CAs in their files, as of the last (re)load."""

    def __init__(self, settings: TrustSettings, own: Path | None, own_proxies: Path | None) -> None:
        """`own` and `own_proxies` are bundles of the cluster's CAs, if it has any. Raises BadConfiguration."""
        self.settings = settings
        self._own, self._own_proxies = own, own_proxies
        self.clients, self.proxies = self._read()

    def reload(self) -> None:
        """Reads the files again. Raises BadConfiguration, and then keeps the old CAs."""
        self.clients, self.proxies = self._read()

    def _read(self) -> tuple[Anchors, Anchors]:
        own, clients = Anchors.read(self._own), self.settings.client_cas
        return (
            own | Anchors.read(clients) if clients is not None else own,
            Anchors.read(self.settings.proxy_cas or self._own_proxies),
        )

    @property
    def files(self) -> tuple[Path, ...]:
        found = (self._own, self.settings.client_cas, self.settings.proxy_cas or self._own_proxies)
        return tuple(path for path in found if path is not None)

    @property
    def published(self) -> dict[str, str]:
        """The data of the ConfigMap `kube-system/extension-apiserver-authentication`, from which extension API servers
        learn the CAs that this one trusts."""
        import orjson

        headers = self.settings.headers
        lists = {
            "requestheader-allowed-names": self.settings.proxy_names,
            "requestheader-extra-headers-prefix": headers.extra_prefixes,
            "requestheader-group-headers": headers.group,
            "requestheader-uid-headers": headers.uid,
            "requestheader-username-headers": headers.user,
        }
        return {
            "client-ca-file": self.clients.pem.decode(),
            "requestheader-client-ca-file": self.proxies.pem.decode(),
            **{key: orjson.dumps(names).decode() for key, names in lists.items() if names or key in _ALWAYS},
        }


_ALWAYS = (
    "requestheader-allowed-names",
    "requestheader-extra-headers-prefix",
    "requestheader-group-headers",
    "requestheader-username-headers",
)
