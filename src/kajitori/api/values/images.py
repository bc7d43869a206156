"""The parts of a container image's name: `registry:5000/repository:tag@digest`."""

import re
from typing import NamedTuple

_DOMAIN = r"(?:[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?)(?:\.[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?)*(?::[0-9]+)?"
_COMPONENT = r"[a-z0-9]+(?:(?:\.|_|__|-+)[a-z0-9]+)*"
_NAME_CHARACTERS_MAX = 255
_REFERENCE = re.compile(
    rf"(?P<name>(?:(?:{_DOMAIN}|\[[a-fA-F0-9:]+\](?::[0-9]+)?)/)?{_COMPONENT}(?:/{_COMPONENT})*)"
    r"(?::(?P<tag>[\w][\w.-]{0,127}))?"
    r"(?:@(?P<digest>[A-Za-z][A-Za-z0-9]*(?:[-_+.][A-Za-z][A-Za-z0-9]*)*:[0-9a-fA-F]{32,}))?",
    re.ASCII,
)

_REGISTRY_MARKS = frozenset(".:[")
_IDENTIFIER = re.compile("[a-f0-9]{64}")
"""The form of an image's id, which cannot be a name."""


class ImageName(NamedTuple):
    """`tag` and `digest` are "" when not given."""

    repository: str
    tag: str
    digest: str


def parse_image(name: str) -> ImageName | None:
    """None if the text is no image name."""
    match = _REFERENCE.fullmatch(name)
    if match is None or _IDENTIFIER.fullmatch(name) or len(full_repository(match["name"])) > _NAME_CHARACTERS_MAX:
        return None
    return ImageName(match["name"], match["tag"] or "", match["digest"] or "")


def full_repository(name: str) -> str:
    """`notes` -> `docker.io/library/notes`: a repository with the registry and the folder that a short name leaves out.
    Only a registry may have capital letters, so a first part with some is one."""
    first, slash, rest = name.partition("/")
    is_registry = slash and (first == "localhost" or not _REGISTRY_MARKS.isdisjoint(first) or first != first.lower())
    registry, path = (first, rest) if is_registry else ("docker.io", name)
    if registry not in ("docker.io", "index.docker.io"):
        return f"{registry}/{path}"
    return f"docker.io/{path}" if "/" in path else f"docker.io/library/{path}"


def default_pull_policy(name: str) -> str:
    """`Always` for a name whose image changes (`latest`, or no tag at all), `IfNotPresent` for a fixed one."""
    is_pinned = ":" in name.rpartition("/")[2] and ":latest" not in name
    if is_pinned or (image := parse_image(name)) is None:
        return "IfNotPresent"
    moving = image.tag == "latest" or not (image.tag or image.digest)
    return "Always" if moving else "IfNotPresent"
