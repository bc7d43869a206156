"""The sandbox image as an OCI archive: one layer with one file."""

import functools
import hashlib
import io
import json
import platform

from kajitori.kubelet.runtime.elf import pause_program

PAUSE_ALIAS = "docker.io/kajitori/pause:1"
"""The name by which pods can use the sandbox image. No sandbox is started by this name."""
_REPOSITORY = "kajitori.invalid/pause"
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}


def host_architecture() -> str:
    machine = platform.machine()
    return ARCHITECTURES.get(machine, machine)


def _tar(files: dict[str, bytes], mode: int = 0o644) -> bytes:
    import tarfile

    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), mode
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


def _digest(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


def _json(value: object) -> bytes:
    return json.dumps(value, sort_keys=True, separators=(",", ":")).encode()


def _descriptor(media_type: str, content: bytes) -> dict[str, object]:
    return {"mediaType": f"application/vnd.oci.image.{media_type}", "digest": _digest(content), "size": len(content)}


@functools.cache
def sandbox_image(architecture: str = "") -> str:
    """The name by which containerd starts sandboxes, by default on this machine.

    containerd pulls this name if the image is missing. No registry has a name below `.invalid` (RFC 6761), and the
    digest keeps a mirror for all registries from supplying another program.
    """
    return f"{_REPOSITORY}@{_digest(_pause_blobs(architecture or host_architecture())[-1])}"


def pause_archive(architecture: str) -> bytes:
    return _archive((sandbox_image(architecture), PAUSE_ALIAS), _pause_blobs(architecture), architecture)


def _pause_blobs(architecture: str) -> tuple[bytes, ...]:
    return _blobs("pause", pause_program(architecture), architecture, "65535:65535")


def one_file_archive(image: str, name: str, program: bytes, architecture: str, *, user: str) -> bytes:
    """An OCI image layout in a tar archive. It has the same bytes every time, and a name that containerd's import
    keeps."""
    return _archive((image,), _blobs(name, program, architecture, user), architecture)


def _blobs(name: str, program: bytes, architecture: str, user: str) -> tuple[bytes, ...]:
    """The layer, the configuration and the manifest. Compression would make the digests depend on the zlib in use."""
    layer = _tar({name: program}, mode=0o755)
    config = _json(
        {
            "architecture": architecture,
            "os": "linux",
            "config": {"Entrypoint": [f"/{name}"], "User": user},
            "rootfs": {"type": "layers", "diff_ids": [_digest(layer)]},
        }
    )
    manifest = _json(
        {
            "schemaVersion": 2,
            "mediaType": "application/vnd.oci.image.manifest.v1+json",
            "config": _descriptor("config.v1+json", config),
            "layers": [_descriptor("layer.v1.tar", layer)],
        }
    )
    return layer, config, manifest


def _archive(images: tuple[str, ...], blobs: tuple[bytes, ...], architecture: str) -> bytes:
    entry = _descriptor("manifest.v1+json", blobs[-1]) | {"platform": {"architecture": architecture, "os": "linux"}}
    keys = ("io.containerd.image.name", "org.opencontainers.image.ref.name")
    named = [entry | {"annotations": dict.fromkeys(keys, image)} for image in images]
    files = {f"blobs/sha256/{_digest(blob).removeprefix('sha256:')}": blob for blob in blobs}
    index = _json({"schemaVersion": 2, "manifests": named})
    return _tar({"oci-layout": _json({"imageLayoutVersion": "1.0.0"}), "index.json": index} | files)
