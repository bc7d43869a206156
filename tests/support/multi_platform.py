"""OCI archives of images for several platforms, as Docker's containerd store and `ctr` write them."""

import hashlib
import io
import json
import tarfile
from collections.abc import Collection, Sequence
from pathlib import Path


def multi_platform_archive(path: Path, name: str, layer: bytes, listed: Sequence[str], present: Collection[str]) -> str:
    """The index lists the architectures `listed`, but only those `present` have content. Returns its digest."""
    files = {"oci-layout": b'{"imageLayoutVersion":"1.0.0"}'}

    def blob(kind, content, *, is_present=True):
        content = content if isinstance(content, bytes) else json.dumps(content).encode()
        digest = hashlib.sha256(content).hexdigest()
        files.update({f"blobs/sha256/{digest}": content} if is_present else {})
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": len(content)}

    layers, manifests = [blob("layer.v1.tar", layer)], []
    for architecture in listed:
        platform = {"os": "linux", "architecture": architecture}
        config = platform | {
            "config": {"Labels": {"name": name}},
            "rootfs": {"type": "layers", "diff_ids": [layers[0]["digest"]]},
        }
        manifest = {"schemaVersion": 2, "config": blob("config.v1+json", config), "layers": layers}
        manifests.append(
            blob("manifest.v1+json", manifest, is_present=architecture in present) | {"platform": platform}
        )
    index = blob("index.v1+json", {"schemaVersion": 2, "manifests": manifests})
    entry = index | {"annotations": {"io.containerd.image.name": name} if name else {}}
    files["index.json"] = json.dumps({"schemaVersion": 2, "manifests": [entry]}).encode()
    with tarfile.open(path, "w") as archive:
        for file, content in files.items():
            member = tarfile.TarInfo(file)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    return index["digest"]
