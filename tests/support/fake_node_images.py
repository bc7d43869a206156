"""A node's containerd in memory. It takes imports as the real one does: a blob that is neither sent nor stored is an
error, and the image has its name before it is unpacked."""

import json
import subprocess
import tarfile
from contextlib import contextmanager
from io import BytesIO

from kajitori.images.archive_contents import ArchiveContents
from kajitori.images.image_files import DirectoryFiles
from kajitori.images.node_images import StoredImage
from kajitori.images.oci import NAME_KEYS, descriptor_of


class FakeNodeImages:
    def __init__(self, name, directory):
        self.node, self.directory, self.socket = name, directory, directory / "socket"
        (directory / "blobs/sha256").mkdir(parents=True)
        self.socket.touch()
        self.names, self.unpacked, self.running = {}, {}, set()
        self.received = []
        """The digests of the blobs of each import."""
        self.complaint = ""

    def images(self):
        return [StoredImage(name, digest, "") for name, digest in self.names.items()]

    def blobs(self):
        return {f"sha256:{each.name}" for each in self.directory.glob("blobs/sha256/*")}

    def snapshots(self):
        return dict(self.unpacked)

    def running_containers(self):
        return self.running

    def tag(self, name, new_name):
        self.names[new_name] = self.names[name]

    def untag(self, name):
        self.names.pop(name, None)

    def remove_snapshots(self, *keys):
        for key in keys:
            del self.unpacked[key]

    @contextmanager
    def layer_directories(self, chain_id):
        directories = []
        while chain_id:
            directories.append(self.directory / chain_id)
            chain_id = self.unpacked[chain_id]
        yield directories

    def run_import(self, command, stdin):
        with tarfile.open(fileobj=BytesIO(stdin.read())) as archive:
            files = {each.name: archive.extractfile(each).read() for each in archive}
        (entry,) = json.loads(files["index.json"])["manifests"]
        blobs = {descriptor_of("", content)["digest"]: content for name, content in files.items() if "/" in name}
        self.received.append(set(blobs))
        for digest, content in blobs.items():
            (self.directory / "blobs" / digest.replace(":", "/")).write_bytes(content)
        self.names[entry["annotations"][NAME_KEYS[0]]] = entry["digest"]
        complaint = self.complaint or self._unpack(entry, "--all-platforms" in command)
        return subprocess.CompletedProcess(command, int(bool(complaint)), "", f"a line\nctr: {complaint}")

    def _unpack(self, entry, needs_all_platforms):
        contents = ArchiveContents(DirectoryFiles(self.directory))
        image = contents.image_of(entry)
        listed = json.loads((self.directory / "blobs" / entry["digest"].replace(":", "/")).read_text())
        if needs_all_platforms and len(listed.get("manifests", ())) > len(image.variants):
            return "content digest sha256:1: not found"
        variant = image.variants[0]
        for parent, chain_id, name in zip(["", *variant.chain_ids], variant.chain_ids, variant.layers, strict=False):
            if not (self.directory / name).exists():
                return f"content digest {name}: not found"
            if chain_id not in self.unpacked:
                self._extract(self.directory / name, self.directory / chain_id)
                self.unpacked[chain_id] = parent
        self.names[variant.image_id] = entry["digest"]
        return ""

    def _extract(self, layer, directory):
        directory.mkdir(exist_ok=True)
        with tarfile.open(layer) as members:
            for member in members:
                (directory / member.name).write_bytes(members.extractfile(member).read())
