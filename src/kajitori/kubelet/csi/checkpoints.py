"""The paths of CSI volumes, and the checkpoint of what may be staged and published there.

A path is recorded before the driver is called, and forgotten after the driver has released it. So after a crash the
checkpoints cover everything that a driver may hold.
"""

import hashlib
import json
import logging
from dataclasses import asdict, dataclass, field
from pathlib import Path

from kajitori.api.meta import uid_of
from kajitori.api.objects.csi import VolumeId
from kajitori.kit.files import replace_file
from kajitori.kubelet.volumes.interface import VolumeUse

logger = logging.getLogger(__name__)

CHECKPOINTS = "csi-checkpoints"
POD_VOLUMES = "volumes/kubernetes.io~csi"
_PLUGIN_DIR = "plugins/kubernetes.io/csi"


@dataclass(slots=True)
class Checkpoint:
    """Paths are relative to the node's root directory."""

    driver: str
    handle: str
    is_attachable: bool = False
    staging: str = ""
    targets: dict[str, str] = field(default_factory=dict)
    """The UID of the pod for each target path."""

    @property
    def id(self) -> VolumeId:
        return VolumeId(self.driver, self.handle)


def staging_path(volume: VolumeId, use: VolumeUse) -> str:
    if use.is_block:
        return f"{_PLUGIN_DIR}/volumeDevices/staging/{use.name}"
    return f"{_PLUGIN_DIR}/{volume.driver}/{_digest(volume.handle)}/globalmount"


def target_path(use: VolumeUse) -> str:
    if use.is_block:
        return f"{_PLUGIN_DIR}/volumeDevices/publish/{use.name}/{uid_of(use.pod)}"
    return f"pods/{uid_of(use.pod)}/{POD_VOLUMES}/{use.name}/mount"


def save(root_dir: Path, checkpoint: Checkpoint) -> None:
    """Write the checkpoint to disk, or delete it when nothing is left in it. Raises OSError."""
    path = root_dir / CHECKPOINTS / f"{_digest(checkpoint.id.unique_name)}.json"
    if checkpoint.staging or checkpoint.targets:
        replace_file(path, json.dumps(asdict(checkpoint)).encode(), durable=True)
    else:
        path.unlink(missing_ok=True)


def load_all(root_dir: Path) -> list[Checkpoint]:
    found = []
    for path in sorted((root_dir / CHECKPOINTS).glob("[!.]*.json")):
        try:
            found.append(Checkpoint(**json.loads(path.read_bytes())))
        except (OSError, ValueError, TypeError) as error:
            logger.warning("ignoring the unreadable CSI checkpoint %s: %s", path, error)
    return found


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()
