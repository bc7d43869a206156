"""The images that a learner has built or named, and the placeholders. They are saved like volumes."""

import hashlib
import json
from collections.abc import Callable, MutableMapping
from dataclasses import replace
from enum import StrEnum

from kajitori.api.meta import Object
from kajitori.api.values.images import full_repository, parse_image
from kajitori.kit.translations import Message
from kajitori.learn.containers.images import PLACEHOLDER, Image, Registry
from kajitori.learn.shell.call import Failure
from kajitori.learn.shell.filesystem import Inode, Volume

NAMES_MAX, SIZE_MAX = 200, 32 << 20
_INDEX, _CONTENT = "images/index", "images/content/"


class Place(StrEnum):
    DOCKER = "docker"
    NODES = "nodes"
    REGISTRY = "registry"


def full_name(reference: str) -> str:
    """The name as the kubelet writes it; empty if it is invalid."""
    repository, tag, digest = parse_image(reference) or ("", "", "")
    return repository and full_repository(repository) + (f"@{digest}" if digest else f":{tag or 'latest'}")


def short_name(name: str) -> str:
    return name.removeprefix("docker.io/").removeprefix("library/")


def describe_image(base: str, config: Object | None = None, root: Volume | None = None) -> str:
    """The saved form: an image of the table, perhaps with an OCI configuration and other files."""
    return json.dumps({"base": base, "config": config, "root": root and [root.texts, root.inodes]}, sort_keys=True)


PLACEHOLDER_CONTENT = describe_image(PLACEHOLDER)


class ImageStore:
    """`changed` is called when the nodes can get a further image."""

    def __init__(self, table: Registry, saved: MutableMapping[str, str], changed: Callable[[], None]) -> None:
        self._table, self._saved, self._changed = table, saved, changed
        self.names: dict[str, dict[str, str]] = {place: {} for place in Place} | json.loads(saved.get(_INDEX, "{}"))
        """The IDs by place and full name."""

    def content(self, place: Place, reference: str) -> str:
        """Empty if the image is not there."""
        return self._saved.get(_CONTENT + self.names[place].get(full_name(reference), ""), "")

    def pullable(self, reference: str) -> str:
        """The content of a pushed image, or else of one in the table."""
        return self.content(Place.REGISTRY, reference) or (
            describe_image(reference) if self._table.find(reference) else ""
        )

    def knows(self, reference: str) -> bool:
        return any(self.content(place, reference) for place in Place) or bool(self._table.entries(reference))

    def has_other_tag(self, reference: str) -> bool:
        """Whether the learner has built an image of the same repository."""
        repository = full_name(reference).rpartition(":")[0]
        return any(
            name.rpartition(":")[0] == repository and self.content(Place(place), name) != PLACEHOLDER_CONTENT
            for place, names in self.names.items()
            for name in names
        )

    def open(self, content: str, name: str) -> Image | None:
        """None without content, or if the table no longer has its base."""
        saved = json.loads(content or "null")
        if not (saved and (base := self._table.find(saved["base"]))):
            return None
        if not saved["root"]:
            return replace(base, name=name)
        texts, inodes = saved["root"]
        root = Volume(texts, {path: Inode(*row) for path, row in inodes.items()})
        return replace(base, name=name).built_as(saved["config"], root)

    def put(self, place: Place, reference: str, content: str) -> str:
        """Returns the ID. Raises Failure."""
        if not (name := full_name(reference)):
            raise Failure(Message(t"invalid reference format: {reference!r}: use a name in lower case, such as shop:1"))
        image_id = hashlib.sha256(content.encode()).hexdigest()
        others = sum(len(text) for key, text in self._saved.items() if key.startswith(_CONTENT) and image_id not in key)
        if others + len(content) > SIZE_MAX or len({*self.names[place], name}) > NAMES_MAX:
            limit = Message(t"the playground holds {NAMES_MAX} images with {SIZE_MAX >> 20} MiB")
            fix = Message("remove some with `docker rmi` and `minikube image rm`")
            raise Failure(Message(t"cannot store {reference}: {limit}: {fix}"))
        self._saved[_CONTENT + image_id] = content
        self.names[place][name] = image_id
        self._save_index()
        if place is not Place.DOCKER:
            self._changed()
        return image_id

    def remove(self, place: Place, reference: str) -> bool:
        found = self.names[place].pop(full_name(reference), "")
        self._save_index()
        return bool(found)

    def _save_index(self) -> None:
        used = {_CONTENT + each for names in self.names.values() for each in names.values()}
        for key in [key for key in self._saved if key.startswith(_CONTENT) and key not in used]:
            del self._saved[key]
        self._saved[_INDEX] = json.dumps(self.names)
