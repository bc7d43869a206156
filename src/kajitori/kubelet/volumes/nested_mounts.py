"""Creates the mount points inside a volume at which containers mount other volumes.

A runtime cannot make them in a volume that is mounted read-only, so they are made beforehand.
"""

from pathlib import Path
from posixpath import normpath

from kajitori.api.meta import Object
from kajitori.api.objects.pods import containers_of


def nested_mount_points(pod: Object, name: str) -> set[str]:
    """Paths relative to the volume. If one contains another, only the outer one counts: the inner one lies in another
    volume."""
    found = set()
    for container in containers_of(pod["spec"]):
        mounts = [(mount["name"], _path(mount)) for mount in container.get("volumeMounts") or ()]
        for own in {path for volume, path in mounts if volume == name}:
            inside = [path for _, path in sorted(mounts, key=lambda mount: mount[1]) if path.startswith(f"{own}/")]
            found |= {path[len(own) + 1 :] for path in inside if not any(path.startswith(f"{o}/") for o in inside)}
    return found


def _path(mount: Object) -> str:
    path: str = mount["mountPath"]
    return normpath("/" + path.lstrip("/"))


def make_nested_mount_points(pod: Object, name: str, directory: Path) -> None:
    """Raises OSError."""
    for place in nested_mount_points(pod, name):
        (directory / place).mkdir(parents=True, exist_ok=True, mode=0o755)
