"""Pulls base images by the registry settings of the nodes, which are containerd's and which buildah does not read."""

import ipaddress
import tempfile
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from kajitori.images.buildah.program import Buildah
from kajitori.images.platforms import Platform
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError
from kajitori.kubelet.runtime.containerd_config import OWN_RUNTIME
from kajitori.kubelet.runtime.host_containerd import HOST_CONFIG, Table, read_host_containerd


@dataclass(frozen=True, slots=True)
class Endpoint:
    url: str
    verifies: bool = True
    cas: tuple[Path, ...] = ()
    clients: tuple[tuple[Path, Path], ...] = ()
    """Certificates and their keys."""
    has_api_path: bool = False
    """Whether the URL's path is that of the API, instead of a prefix to /v2."""

    def location(self) -> str:
        """The host and path that replace the registry in an image's name. Raises CommandError."""
        url = urlsplit(self.url if "://" in self.url else f"https://{self.url}")
        path = url.path.rstrip("/")
        if path not in ("", "/v2") and not (self.has_api_path and path.startswith("/v2/")):
            raise CommandError("buildah cannot use a path before /v2")
        return ("docker.io" if url.netloc == "registry-1.docker.io" else url.netloc) + path.removeprefix("/v2")


def pull(buildah: Buildah, name: str, platform: Platform) -> str:
    """Try each endpoint in turn. Returns the image's ID. Raises CommandError."""
    registry, _, rest = name.partition("/")
    failures = []
    for endpoint in endpoints(registry, read_host_containerd(HOST_CONFIG, OWN_RUNTIME).registry):
        progress(f"pulling {name}" + ("" if endpoint.url == registry else f" from {endpoint.url}"))
        try:
            with tempfile.TemporaryDirectory() as directory:
                source = f"docker://{endpoint.location()}/{rest}"
                image_id = buildah.pull(f"--platform={platform}", *_tls_flags(endpoint, Path(directory)), source)
        except CommandError as error:
            failures.append(f"{endpoint.url}: {error}")
            continue
        if "@" not in name:
            buildah.run("tag", image_id, name)
        return image_id
    raise CommandError(f"{name} cannot be pulled ({'; '.join(failures)}): check the name, or load the image")


def _tls_flags(endpoint: Endpoint, directory: Path) -> list[str]:
    """The certificates get the names that buildah expects in `directory`."""
    for number, ca in enumerate(endpoint.cas):
        (directory / f"{number}.crt").symlink_to(ca)
    for number, (certificate, key) in enumerate(endpoint.clients):
        (directory / f"{number}.cert").symlink_to(certificate)
        (directory / f"{number}.key").symlink_to(key)
    flags = [f"--cert-dir={directory}"] if endpoint.cas or endpoint.clients else []
    return flags if endpoint.verifies and not endpoint.url.startswith("http://") else [*flags, "--tls-verify=false"]


def hosts_directory(registry: str, settings: Table) -> Path | None:
    """The directory with the registry's `hosts.toml` or certificates."""
    host, colon, port = registry.rpartition(":")
    names = (*([f"{host}_{port}_"] if colon else []), registry, "_default")
    roots = filter(None, str(settings.get("config_path", "")).split(":"))
    return next((path for root in roots for name in names if (path := Path(root, name)).is_dir()), None)


def endpoints(registry: str, settings: Table) -> list[Endpoint]:
    """The mirrors, then the registry. `settings` is containerd's table `registry`. Raises CommandError."""
    directory = hosts_directory(registry, settings)
    file = directory / "hosts.toml" if directory else HOST_CONFIG
    try:
        if directory is None:
            return list(_from_main_file(registry, settings))
        if not file.exists():
            clients = tuple((path, path.with_suffix(".key")) for path in sorted(directory.glob("*.cert")))
            return [Endpoint(registry, cas=tuple(sorted(directory.glob("*.crt"))), clients=clients)]
        document = tomllib.loads(file.read_text())
        hosts = [*document.get("host", {}).items(), (document.get("server") or registry, document)]
        return [_endpoint(url, host, directory) for url, host in hosts if _resolves(host)]
    except (OSError, ValueError, TypeError, AttributeError, IndexError) as error:
        raise CommandError(f"{file} cannot be read ({error}): correct it") from error


def _resolves(host: Table) -> bool:
    """buildah asks one host for both the tag and the content, so the host must be trusted with both."""
    return {"pull", "resolve"} <= set(host.get("capabilities") or ("pull", "resolve"))


def _endpoint(url: str, host: Table, directory: Path) -> Endpoint:
    pairs = map(_as_list, _as_list(host.get("client")))
    return Endpoint(
        url,
        verifies=host.get("skip_verify") is not True,
        cas=tuple(directory / name for name in _as_list(host.get("ca"))),
        clients=tuple((directory / pair[0], directory / (pair[-1] or pair[0])) for pair in pairs),
        has_api_path=host.get("override_path") is True,
    )


def _from_main_file(registry: str, settings: Table) -> Iterator[Endpoint]:
    mirrors = settings.get("mirrors") or {}
    for url in (*(mirrors.get(registry) or mirrors.get("*") or {}).get("endpoint", ()), registry):
        parts = urlsplit(url if "://" in url else f"//{url}")
        tls = (settings.get("configs") or {}).get(parts.netloc, {}).get("tls") or {}
        yield Endpoint(
            url,
            verifies=tls.get("insecure_skip_verify") is not True and not _is_loopback(parts.hostname or ""),
            cas=tuple(map(Path, _as_list(tls.get("ca_file")))),
            clients=((Path(tls["cert_file"]), Path(tls.get("key_file", ""))),) if tls.get("cert_file") else (),
            has_api_path=True,
        )


def _is_loopback(host: str) -> bool:
    """Docker and containerd allow plain HTTP there."""
    try:
        return host == "localhost" or ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


def _as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value] if value else []
