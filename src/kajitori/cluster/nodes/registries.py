"""Turns the cluster's options for registries into containerd's `hosts.toml` files."""

import re
import ssl
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.errors import CommandError
from kajitori.kubelet.runtime.credentials import BadCredentials, file_places
from kajitori.kubelet.runtime.host_containerd import Table, toml_tables

_HOST = r"(?:[A-Za-z0-9][-\w.]*|\[[0-9a-fA-F:]+\])(?::[0-9]{1,5})?"
_FORMS = {
    "registry_mirror": (rf"(?:\*|{_HOST})=https?://{_HOST}(?:/[-\w./]*)?", "REGISTRY=URL, with http:// or https://"),
    "insecure_registry": (_HOST, "HOST or HOST:PORT"),
    "local_registry": (_HOST, "HOST:PORT"),
    "registry_ca": (rf"{_HOST}=.+", "HOST=FILE or HOST:PORT=FILE"),
}


def check_registries(record: ClusterRecord) -> None:
    """Raises CommandError."""
    for field, (pattern, form) in _FORMS.items():
        given = getattr(record, field)
        for text in filter(None, (given,) if isinstance(given, str) else given):
            if not re.fullmatch(pattern, text, re.ASCII):
                shown = re.sub(r"[^/=]*@", "...@", text)
                raise CommandError(f"--{field.replace('_', '-')} {shown}: must be {form}")
    for text in record.registry_ca:
        try:
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(text.partition("=")[2])
        except OSError as error:
            raise CommandError(f"--registry-ca {text}: must be a readable file with PEM certificates") from error
    if record.registry_auth:
        _check_credentials(Path(record.registry_auth))


def _check_credentials(file: Path) -> None:
    try:
        places = file_places(file)
    except BadCredentials as error:
        raise CommandError(f"--registry-auth {file}: {error}") from error
    if not any(credential.password for _, credential in places):
        raise CommandError(
            f"--registry-auth {file}: must be a Docker config.json with passwords in `auths`; credential helpers are "
            "not run"
        )


def hosts_files(record: ClusterRecord) -> dict[str, str]:
    """The text of each file, by the name of its directory."""
    insecure = set(filter(None, (*record.insecure_registry, record.local_registry)))
    cas = [text.partition("=")[::2] for text in record.registry_ca]
    mirrors = [text.partition("=")[::2] for text in record.registry_mirror]

    def settings(url: str) -> dict[str, Any]:
        parts = urlsplit(url)
        found = {
            "skip_verify": parts.scheme == "https" and parts.netloc in insecure,
            "ca": [file for host, file in cas if host == parts.netloc],
            "override_path": "v2" in parts.path.split("/"),
        }
        return {"capabilities": ["pull", "resolve"]} | {name: value for name, value in found.items() if value}

    files = {}
    for registry in sorted({*insecure, *dict(cas), *dict(mirrors)}):
        urls = [url for name, url in mirrors if name == registry]
        if registry in insecure or registry in dict(cas):
            urls.append(f"https://{registry}")
        lines = [f'server = "http://{registry}"'] * (registry in insecure)
        lines += [line for url in dict.fromkeys(urls) for line in toml_tables(f'host."{url}"', settings(url))]
        files["_default" if registry == "*" else registry] = "\n".join(lines) + "\n"
    return files


def relocated_hosts_files(directory: Path, locate: Callable[[Path], Path]) -> dict[str, str]:
    """Copies of those `hosts.toml` files in a node's directory that name certificates by a path that only the node has.
    containerd runs outside the node's files. It reports unreadable files itself."""
    files = {}
    with suppress(OSError):
        for file in sorted(directory.glob("*/hosts.toml")):
            import tomllib  # few nodes have such files

            with suppress(OSError, ValueError, AttributeError, TypeError):
                document = tomllib.loads(file.read_text())
                relocated = _relocate(document, file.parent, locate)
                if relocated != _relocate(document, file.parent, Path):
                    files[file.parent.name] = _hosts_text(relocated)
    return files


def _relocate(table: Table, directory: Path, locate: Callable[[Path], Path]) -> Table:
    def convert(value: object) -> object:
        if isinstance(value, list):
            return list(map(convert, value))
        if not isinstance(value, str) or not value:
            return value
        return str(locate(Path(value)) if value.startswith("/") else directory / value)

    found = table | {key: convert(table[key]) for key in ("ca", "client") if key in table}
    if "host" in table:
        found["host"] = {url: _relocate(each, directory, locate) for url, each in table["host"].items()}
    return found


def _hosts_text(document: Table) -> str:
    _, *lines = toml_tables("", {key: value for key, value in document.items() if not isinstance(value, dict)})
    if isinstance(header := document.get("header"), dict):
        lines += toml_tables("header", header)
    for url, table in document.get("host", {}).items():
        lines += toml_tables(f'host."{url}"', table)
    return "\n".join(lines) + "\n"
