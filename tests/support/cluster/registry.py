"""Debian's docker-registry on loopback, with TLS and a password, and the node's configuration for it."""

import contextlib
import json
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from kajitori.kubelet.runtime.host_containerd import CERTIFICATES
from tools.harness.cluster import eventually
from tools.harness.ports import free_port

USER, PASSWORD = "alice", "secret"
_HASH = "$2b$04$rfGQGoIc0aUQKWmpOEA0EuN6LVMP59Sb0X.YiKhuJNYxX4Dogr3sC"


@contextmanager
def registry(directory: Path, *, private: bool) -> Iterator[str]:
    """Yields `host:port`. Registries with the same directory have the same images and the certificate `ca.crt`."""
    port, certificate, key = free_port(), directory / "ca.crt", directory / "key"
    if not certificate.exists():
        subject = ("-subj", "/CN=registry", "-addext", "subjectAltName=IP:127.0.0.1")
        new = ("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", *subject)
        subprocess.run((*new, "-keyout", key, "-out", certificate), check=True, capture_output=True)
    (directory / "passwords").write_text(f"{USER}:{_HASH}\n")
    settings = {
        "version": "0.1",
        "storage": {"filesystem": {"rootdirectory": str(directory / "images")}},
        "http": {"addr": f"127.0.0.1:{port}", "tls": {"certificate": str(certificate), "key": str(key)}},
    } | ({"auth": {"htpasswd": {"realm": "test", "path": str(directory / "passwords")}}} if private else {})
    (configuration := directory / f"{port}.yaml").write_text(json.dumps(settings))
    quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    with subprocess.Popen(("docker-registry", "serve", configuration), **quiet) as process:
        try:
            eventually(lambda: socket.create_connection(("127.0.0.1", port)).close() is None, "the registry's port")
            yield f"127.0.0.1:{port}"
        finally:
            process.kill()


@contextmanager
def hosts_file(name: str, server: str, ca: Path) -> Iterator[None]:
    """Makes containerd get the images of the registry `name` from `server`, and from nowhere else."""
    directory = Path(CERTIFICATES) / name
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "hosts.toml").write_text(f'server = "https://{server}"\n[host."https://{server}"]\nca = "{ca}"\n')
    try:
        yield
    finally:
        shutil.rmtree(directory)
        with contextlib.suppress(OSError):
            directory.parent.rmdir()
