"""Which data would an evicted pod lose, or leave behind on its machine? All raises Unreadable."""

from collections.abc import Collection, Sequence
from pathlib import PurePosixPath

from kajitori.api.kinds import core
from kajitori.api.meta import Object, namespace_of, uid_of
from kajitori.machines.rolling.forecast import Fate, Remark
from kajitori.why.facts.names import listed
from kajitori.why.view import View

_TYPES_WITHOUT_DATA = ("Socket", "CharDevice", "BlockDevice")
_SYSTEM_PATHS = ("/dev", "/proc", "/sys", "/run", "/var/run", "/lib/modules", "/etc/localtime", "/etc/ssl/certs")
"""Every machine has its own."""


def check_temporary_volumes(pods: Sequence[Object]) -> list[Remark]:
    return [
        Remark(pod, Fate.HARMLESS, "loses the data in its emptyDir or ephemeral volumes")
        for pod in pods
        if any(each.keys() & {"emptyDir", "ephemeral"} for each in pod["spec"].get("volumes") or ())
    ]


async def check_host_paths(pods: Sequence[Object], staying: Collection[str], view: View) -> list[Remark]:
    """`staying` has the uids of the pods whose replacements cannot run on another machine."""
    found = []
    for pod in (each for each in pods if uid_of(each) not in staying):
        unpinned = [each["spec"] for each in await bound_volumes(pod, view) if not each["spec"].get("nodeAffinity")]
        sources = filter(None, (each.get("hostPath") for each in (*(pod["spec"].get("volumes") or ()), *unpinned)))
        if paths := [each["path"] for each in sources if _may_hold_data(each)]:
            text = f"leaves its data in hostPath {listed(paths)} behind, and starts without it on another machine"
            found.append(Remark(pod, Fate.LEAVES_DATA, text))
    return found


async def bound_volumes(pod: Object, view: View) -> list[Object]:
    """The PersistentVolumes of the claims that the pod names."""
    found = []
    for source in filter(None, (each.get("persistentVolumeClaim") for each in pod["spec"].get("volumes") or ())):
        claim = await view.get(core.PERSISTENT_VOLUME_CLAIM, source["claimName"], namespace_of(pod))
        if volume := claim and await view.get(core.PERSISTENT_VOLUME, claim["spec"].get("volumeName", "")):
            found.append(volume)
    return found


def _may_hold_data(host_path: Object) -> bool:
    path = PurePosixPath(host_path["path"])
    return host_path.get("type") not in _TYPES_WITHOUT_DATA and not any(map(path.is_relative_to, _SYSTEM_PATHS))
