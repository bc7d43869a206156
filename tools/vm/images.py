"""The image of the guest's pods: the base disk's static busybox, as an archive and as the files of a registry."""

import io
import json
import tarfile
from pathlib import Path

from kajitori.kubelet.runtime.pause_image import one_file_archive, pause_archive

IMAGE = "docker.io/kajitori/busybox:1"
REGISTRY_IMAGE = "localhost:5000/busybox:1.json"
"""The tag has a suffix so that busybox's httpd, which plays the registry, can give the manifest its media type."""


def write_images(busybox: Path, directory: Path) -> None:
    archive = one_file_archive(IMAGE, "busybox", busybox.read_bytes(), "amd64", user="0")
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        files = {member.name: file.read() for member in tar if (file := tar.extractfile(member))}
    blobs = {f"sha256:{Path(name).name}": content for name, content in files.items() if name.startswith("blobs/")}
    manifest = json.loads(files["index.json"])["manifests"][0]
    written = {
        "busybox.tar": archive,
        "pause.tar": pause_archive("amd64"),
        "httpd.conf": f".json:{manifest['mediaType']}\n".encode(),
        "v2/busybox/manifests/1.json": blobs[manifest["digest"]],
        f"v2/busybox/manifests/{manifest['digest']}": blobs[manifest["digest"]],
        **{f"v2/busybox/blobs/{digest}": content for digest, content in blobs.items()},
    }
    for name, content in written.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(content)
