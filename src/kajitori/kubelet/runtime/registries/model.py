"""Where the images of a registry are pulled from, and which logins each of these hosts gets. Pure."""

import ipaddress
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from urllib.parse import urlsplit

from kajitori.kubelet.runtime.credentials import DOCKER_HUB, Credential, Places, credentials_for
from kajitori.kubelet.runtime.host_containerd import Table

ANY = "*"
"""Stands for all registries without settings of their own."""
_HUB, _HUB_SERVER = "docker.io", "registry-1.docker.io"


class BadRegistry(Exception):
    """A registry's settings cannot be read. The message names the file."""


def registry_name(host: str) -> str:
    """The name by which images know the host."""
    host = host.removesuffix(":443")
    return _HUB if host in (_HUB_SERVER, DOCKER_HUB) else host


def is_loopback(host: str) -> bool:
    """Docker and containerd allow plain HTTP there. `host` may have a port."""
    try:
        name = urlsplit(f"//{host}").hostname or ""
        return name == "localhost" or ipaddress.ip_address(name).is_loopback
    except ValueError:
        return False


@dataclass(frozen=True, slots=True)
class Tls:
    verifies: bool = True
    cas: tuple[Path, ...] = ()
    clients: tuple[tuple[Path, Path], ...] = ()
    """Certificates and their keys."""

    def __or__(self, other: Tls) -> Tls:
        return Tls(self.verifies and other.verifies, self.cas + other.cas, self.clients + other.clients)


@dataclass(frozen=True, slots=True)
class Endpoint:
    url: str
    """Without a scheme, it is the registry's own host with the client's default."""
    tls: Tls = field(default_factory=Tls)
    has_api_path: bool = False
    """Whether the URL's path is that of the API, instead of a prefix to /v2."""
    more: Table = field(default_factory=dict, repr=False)
    """The other keys of `hosts.toml`, such as `capabilities` and `header`."""

    @property
    def host(self) -> str:
        return urlsplit(self.url).netloc if "://" in self.url else self.url

    @property
    def path(self) -> str:
        return urlsplit(self.url).path.rstrip("/") if "://" in self.url else ""


def mirror_at(url: str, *, has_api_path: bool) -> Endpoint:
    return Endpoint(url, has_api_path=has_api_path, more={"capabilities": ["pull", "resolve"]})


@dataclass(frozen=True, slots=True, kw_only=True)
class Registries:
    mirrors: Mapping[str, Sequence[Endpoint]] = field(default_factory=dict)
    """The keys are registries or ANY, also in `servers` and `problems`."""
    servers: Mapping[str, Endpoint] = field(default_factory=dict)
    """The host that is tried after the mirrors. An empty URL is the registry itself."""
    tls: Mapping[str, Tls] = field(default_factory=dict)
    """The keys are the hosts of registries and mirrors."""
    insecure: frozenset[str] = frozenset()
    """Hosts whose certificate is not verified. As registries, they may also use plain HTTP."""
    trusted: tuple[Path, ...] = ()
    """CAs for all hosts, beside the machine's."""
    logins: Places = ()
    """Those of containerd's configuration, which containerd sends itself in a pull without a credential."""
    problems: Mapping[str, str] = field(default_factory=dict)
    """The reason why a registry's settings cannot be read."""

    @property
    def names(self) -> list[str]:
        """The registries with settings, which may include ANY."""
        named = {*self.mirrors, *self.servers, *self.tls, *self.insecure, *([ANY] if self.trusted else [])}
        return sorted(named.union(map(registry_name, (*self.tls, *self.insecure))))

    def endpoints(self, registry: str) -> list[Endpoint]:
        """The mirrors, then the registry. Raises BadRegistry."""
        key = registry if registry in self.servers else ANY
        if problem := self.problems.get(key):
            raise BadRegistry(problem)
        mirrors = self.mirrors.get(registry, self.mirrors.get(ANY, ()))
        servers = self._servers(registry, self.servers.get(key, Endpoint("")))
        return [self._with_tls(each) for each in (*mirrors, *servers)]

    def _servers(self, registry: str, server: Endpoint) -> Iterator[Endpoint]:
        if not server.url:
            server = replace(server, url=_HUB_SERVER if registry == _HUB else registry)
        address = server.host + server.path
        if self._is_insecure(server.host):
            yield from (replace(server, url=f"{scheme}://{address}") for scheme in ("https", "http"))
        elif "://" not in server.url and self._tls_of(server.host).cas:  # on loopback, the default is plain HTTP
            yield replace(server, url=f"https://{address}")
        else:
            yield server

    def _is_insecure(self, host: str) -> bool:
        return registry_name(host) in map(registry_name, self.insecure)

    def _tls_of(self, host: str) -> Tls:
        found = Tls(verifies=not self._is_insecure(host))
        for name, tls in self.tls.items():
            if registry_name(name) == registry_name(host):
                found |= tls
        return found

    def _with_tls(self, endpoint: Endpoint) -> Endpoint:
        if endpoint.url.startswith("http://"):
            return endpoint
        return replace(endpoint, tls=endpoint.tls | self._tls_of(endpoint.host) | Tls(cas=self.trusted))

    def loopback_candidates(self) -> set[tuple[str, int]]:
        """The names and ports of the hosts whose failure the error of a pull may not show."""
        hosts = {each.host for mirrors in self.mirrors.values() for each in mirrors}
        hosts.update(filter(is_loopback, (*self.names, *(each.host for each in self.servers.values()))))
        found = set()
        for host in hosts:
            with suppress(ValueError):
                url = urlsplit(f"//{host}")
                found |= {(url.hostname or "", port) for port in ((url.port,) if url.port else (80, 443))}
        return found


def logins_for(
    endpoint: Endpoint, repository: str, secrets: Sequence[Places], own: Places, provided: Places = ()
) -> list[Credential]:
    """The credentials that name the endpoint's host, each bound to it. The image's registry does not count."""
    registry, _, path = repository.partition("/")
    name = registry_name(endpoint.host)
    prefix = endpoint.path.removeprefix("/v2") if endpoint.has_api_path else endpoint.path.removesuffix("/v2")
    locations = [f"{host}{prefix}/{path}" for host in (name, endpoint.host)]
    if registry_name(registry) == name:
        locations.insert(0, repository)
    found = (each for location in locations for each in credentials_for(secrets, own, location, provided))
    return [replace(each, server=endpoint.host) for each in dict.fromkeys(found)]
