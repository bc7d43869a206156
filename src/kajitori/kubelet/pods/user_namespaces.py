"""User namespaces for pods with `hostUsers: false` (KEP-127): a range of the node's user ids that no other pod has.

The range is noted in the pod's directory, as upstream notes it, so that the next agent gives the pod the same one.
"""

import json
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.kit.files import replace_file
from kajitori.kubelet.runtime.interface import HandlerFeatures, UserRange

IDS_PER_POD = 65536
NOTE = "userns"


class NoUserNamespace(Exception):
    """The pod cannot get a user namespace. The message goes into the FailedCreatePodSandBox event."""


def reject_without_support(handler: str, known: HandlerFeatures | None) -> None:
    """Raise NoUserNamespace unless the runtime handler supports user namespaces.

    `known` has the handler's features, and is None if the runtime reports none for it.
    """
    if known is not None and known.user_namespaces:
        return
    who = f'RuntimeClass handler "{handler}"' if handler else "runtime"
    raise NoUserNamespace(f"can't set `spec.hostUsers: false`, {who} does not support user namespaces")


def has_own_users(pod: Object) -> bool:
    return pod["spec"].get("hostUsers") is False


def user_range(pods_dir: Path, pod_uid: str) -> UserRange:
    """The pod's own range, chosen now if it has none yet. Raises NoUserNamespace or OSError."""
    if (known := noted_range(pods_dir, pod_uid)) is not None:
        return known
    taken = {found.host_id for path in pods_dir.glob(f"*/{NOTE}") if (found := _noted(path))}
    # The search skips the first range, which has the node's own users.
    first = next((start for start in range(IDS_PER_POD, 2**32, IDS_PER_POD) if start not in taken), None)
    if first is None:
        raise NoUserNamespace("could not find an empty slot to allocate a user namespace")
    mapping = [{"hostId": first, "containerId": 0, "length": IDS_PER_POD}]
    text = json.dumps({"uidMappings": mapping, "gidMappings": mapping})
    replace_file(pods_dir / pod_uid / NOTE, text.encode(), durable=True)
    return UserRange(first, IDS_PER_POD)


def noted_range(pods_dir: Path, pod_uid: str) -> UserRange | None:
    """Return the range of user IDs saved in the pod's directory; None if the pod has no user namespace."""
    return _noted(pods_dir / pod_uid / NOTE)


def _noted(note: Path) -> UserRange | None:
    """Read the range of user IDs from a pod's `userns` file; None if the file is missing or damaged."""
    try:
        (mapping,) = json.loads(note.read_text())["uidMappings"]
        return UserRange(int(mapping["hostId"]), int(mapping["length"]))
    except OSError, ValueError, KeyError, TypeError:
        return None
