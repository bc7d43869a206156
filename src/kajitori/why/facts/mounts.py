"""The volumes of a container, and the files that their ConfigMaps and Secrets provide."""

import re
from dataclasses import dataclass

from kajitori.api.kinds import core
from kajitori.api.meta import Object, namespace_of
from kajitori.why.facts.containers import Container
from kajitori.why.view import View

TOKEN_DIRECTORY = "/var/run/secrets/kubernetes.io/serviceaccount"
_PATH = re.compile(r"(?<![\w:/.])(?:/[\w.@+-]+)++(?!: line |: ?\d)")
"""Not the name of the script that reports an error."""


@dataclass(frozen=True, slots=True)
class Mount:
    """`entry` is the volumeMount, and is empty if the container does not mount the volume."""

    volume: Object
    entry: Object

    @property
    def name(self) -> str:
        return str(self.volume["name"])

    @property
    def path(self) -> str:
        return str(self.entry.get("mountPath", "")).rstrip("/")

    @property
    def source(self) -> Object:
        """Empty unless it is a ConfigMap or a Secret."""
        return self.volume.get("configMap") or self.volume.get("secret") or {}

    @property
    def claim(self) -> str:
        """The name of its PersistentVolumeClaim, if it is one."""
        return str((self.volume.get("persistentVolumeClaim") or {}).get("claimName", ""))

    def covers(self, path: str) -> bool:
        return f"{path}/".startswith(f"{self.path}/")

    def file_at(self, path: str) -> str:
        """The name in the volume of a path that it covers."""
        return f"{self.entry.get('subPath', '')}{path.removeprefix(self.path)}".strip("/")

    async def files(self, pod: Object, view: View) -> dict[str, str] | None:
        """The names, with their texts unless they are secret. None if they are not known."""
        resource = core.SECRET if "secret" in self.volume else core.CONFIG_MAP
        name = self.source.get("name") or self.source.get("secretName")
        found = await view.find(resource, name, namespace_of(pod)) if name else None
        if found is None:
            return None
        texts = dict.fromkeys((*(found.get("data") or ()), *(found.get("binaryData") or ())), "")
        texts |= {} if resource is core.SECRET else found.get("data") or {}
        return {each["path"]: texts.get(each["key"], "") for each in self.source.get("items") or ()} or texts


def mounts_of(container: Container) -> list[Mount]:
    """The innermost first."""
    volumes = {each["name"]: each for each in container.pod["spec"].get("volumes") or ()}
    mounted = [Mount(volumes[each["name"]], each) for each in container.spec.get("volumeMounts") or ()]
    return sorted(mounted, key=lambda each: -len(each.path))


def config_map_mounts(container: Container) -> list[Mount]:
    return [each for each in mounts_of(container) if "configMap" in each.volume]


def unmounted_volumes(container: Container) -> list[Mount]:
    """Those of its pod that it does not mount."""
    mounted = {each.name for each in mounts_of(container)}
    return [Mount(each, {}) for each in container.pod["spec"].get("volumes") or () if each["name"] not in mounted]


def mount_at(container: Container, path: str) -> Mount | None:
    return next((each for each in mounts_of(container) if each.covers(path)), None)


def paths_in(line: str) -> list[str]:
    """The absolute paths in an error, the last first."""
    return list(dict.fromkeys(each.rstrip(".") for each in reversed(_PATH.findall(line))))
