"""Writes the model as containerd's `hosts.toml` files, which it reads at each pull."""

import shutil
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import tomli_w

from kajitori.kit.files import replace_file
from kajitori.kubelet.runtime.host_containerd import Table
from kajitori.kubelet.runtime.registries.host_settings import DEFAULT_DIRECTORY
from kajitori.kubelet.runtime.registries.model import ANY, BadRegistry, Endpoint, Registries


def hosts_files(registries: Registries) -> dict[str, str]:
    """The text of each file, by the name of its directory."""
    files = {}
    for name in registries.names:
        if "/" not in name and name.strip("."):  # no image has another registry
            with suppress(BadRegistry):  # each pull from it reports that
                files[DEFAULT_DIRECTORY if name == ANY else name] = _hosts_text(registries.endpoints(name))
    return files


def write_hosts_files(directory: Path, registries: Registries) -> None:
    """`directory` is the node's own. Raises OSError."""
    files = hosts_files(registries)
    directory.mkdir(mode=0o700, exist_ok=True)
    for entry in directory.iterdir():
        if entry.name not in files:
            shutil.rmtree(entry, ignore_errors=True)
    for name, text in files.items():
        if not (file := directory / name / "hosts.toml").exists() or file.read_bytes() != text.encode():
            replace_file(file, text.encode())


def _hosts_text(endpoints: Sequence[Endpoint]) -> str:
    *mirrors, server = endpoints
    document: Table = _table(server) | ({"server": server.url} if "://" in server.url else {})
    document["host"] = {}  # containerd 1.6 rejects a file without it
    for mirror in mirrors:
        document["host"][mirror.url] = document["host"].get(mirror.url, {}) | _table(mirror)
    return tomli_w.dumps(document)


def _table(endpoint: Endpoint) -> Table:
    found = {
        "skip_verify": not endpoint.tls.verifies,
        "ca": list(map(str, endpoint.tls.cas)),
        "client": [list(map(str, pair)) for pair in endpoint.tls.clients],
        "override_path": endpoint.has_api_path,
    }
    return endpoint.more | {key: value for key, value in found.items() if value}
