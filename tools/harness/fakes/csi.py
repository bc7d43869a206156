"""A mock CSI driver and external-attacher for a `FakeNode`, on virtual time.

The driver keeps track of what is staged and published, and notes in `violations` each call that breaks the order that
the CSI specification demands. A published volume is a directory with the file `DATA`.
"""

from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kajitori.api.kinds.core import PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM
from kajitori.api.kinds.storage import VOLUME_ATTACHMENT
from kajitori.api.meta import Object, uid_of
from kajitori.client.interface import Client
from kajitori.kubelet.csi.client import Capability
from kajitori.kubelet.plugins.interface import CSI_PLUGIN, CallFailed, Plugin
from kajitori.kubelet.plugins.paths import host_path
from tools.harness.fakes.node import FakeNode

DRIVER = "mock.example.com"
DATA = "data"
TIMEOUT = "DeadlineExceeded"


@dataclass(frozen=True, slots=True)
class Fault:
    """A call fails with `code`; with TIMEOUT, it hangs until its deadline first."""

    code: str
    takes_effect: bool = False
    """Whether the work is done although the response is lost."""


class MockDriver:
    def __init__(self, node: FakeNode, name: str = DRIVER) -> None:
        self.name = name
        self.capabilities = {Capability.STAGE, Capability.STATS, Capability.EXPAND}
        self.info: Object = {"node_id": "mock-node"}
        self.fault: Callable[[str, Any], Fault | None] = lambda method, request: None
        """Asked with the name and the request of each call that changes a volume."""
        self.calls: list[tuple[str, Any]] = []
        self.staged: dict[str, str] = {}
        """The staging path of each volume handle."""
        self.published: dict[Path, str] = {}
        """The volume handle at each path on the host."""
        self.violations: list[str] = []
        self._node = node
        self._busy: set[str] = set()
        self._plugin = Plugin(CSI_PLUGIN, name, ("1.0.0",), self, Path(f"/{name}.sock"))

    async def register(self) -> None:
        await self._node.kubelet.plugins.handlers[CSI_PLUGIN].register(self._plugin)

    async def deregister(self) -> None:
        await self._node.kubelet.plugins.handlers[CSI_PLUGIN].deregister(self._plugin)

    def methods(self) -> list[str]:
        """The calls that changed a volume, such as `Stage` for NodeStageVolume."""
        return [method for method, _ in self.calls]

    def last(self, method: str) -> Any:
        return next(request for name, request in reversed(self.calls) if name == method)

    def stream[Response](self, method: str, request: Any, response: type[Response]) -> AsyncIterator[Response]:
        raise CallFailed("Unimplemented", f"unknown method {method}")

    async def call[Response](self, method: str, request: Any, response: type[Response], timeout_s: float) -> Response:
        name = method.removeprefix("/csi.v1.Node/Node").removesuffix("Volume")
        reads: dict[str, Object] = {
            "GetInfo": self.info,
            "GetCapabilities": {"capabilities": [{"rpc": {"type": each}} for each in self.capabilities]},
            "GetVolumeStats": {"usage": [{"unit": 1, "total": 100, "used": 30, "available": 70}]},
        }
        if name in reads:
            return response(**reads[name])
        self.calls.append((name, request))
        self._require(request.volume_id not in self._busy, f"{name} of {request.volume_id} during another call")
        self._busy.add(request.volume_id)
        try:
            fault = self.fault(name, request)
            if fault is None or fault.takes_effect:
                getattr(self, f"_{name.lower()}")(request.volume_id, request)
            if fault is None:
                return response()
            if fault.code == TIMEOUT:
                await self._node.clock.sleep(timeout_s)
            raise CallFailed(fault.code, "injected fault")
        finally:
            self._busy.discard(request.volume_id)

    def _require(self, holds: bool, violation: str) -> None:
        if not holds:
            self.violations.append(violation)

    def _stage(self, handle: str, request: Any) -> None:
        path = request.staging_target_path
        self._require(host_path(self._node.config, path).is_dir(), f"the staging path of {handle} is missing")
        self._require(self.staged.setdefault(handle, path) == path, f"{handle} is staged at two paths")

    def _unstage(self, handle: str, request: Any) -> None:
        self._require(handle not in self.published.values(), f"{handle} is unstaged while it is published")
        self._require(self.staged.pop(handle, None) in (None, request.staging_target_path), f"wrong path for {handle}")

    def _publish(self, handle: str, request: Any) -> None:
        if request.staging_target_path:
            self._require(self.staged.get(handle) == request.staging_target_path, f"{handle} is published unstaged")
        target = host_path(self._node.config, request.target_path)
        if target not in self.published:
            target.mkdir()
            (target / DATA).write_text(handle)
            self.published[target] = handle

    def _unpublish(self, handle: str, request: Any) -> None:
        target = host_path(self._node.config, request.target_path)
        if self.published.pop(target, None):
            self._require((target / DATA).exists(), f"the data of {handle} was deleted")
            (target / DATA).unlink(missing_ok=True)

    def _expand(self, handle: str, request: Any) -> None:
        is_published = host_path(self._node.config, request.volume_path) in self.published
        self._require(is_published, f"{handle} is expanded unpublished")


async def attach_all(client: Client) -> None:
    """Do an external-attacher's work once."""
    for attachment in (await client.list(VOLUME_ATTACHMENT)).items:
        if not attachment["status"].get("attached"):
            status = {"attached": True, "attachmentMetadata": {"device": "/dev/mock"}}
            await client.patch(
                VOLUME_ATTACHMENT, attachment["metadata"]["name"], {"status": status}, subresource="status"
            )


async def bound_claim(client: Client, name: str, csi: Object | None = None, **spec: Any) -> None:
    """Create a claim of 1Gi in `default` that is bound to a volume with the same name and handle."""
    size = {"storage": "1Gi"}
    shared = {"accessModes": ["ReadWriteOnce"], "storageClassName": "", "volumeMode": "Filesystem"}
    shared |= {key: spec[key] for key in shared.keys() & spec.keys()}
    wanted = {**shared, "resources": {"requests": size}, "volumeName": name}
    claim = await client.create(PERSISTENT_VOLUME_CLAIM, {"metadata": {"name": name}, "spec": wanted}, "default")
    source = {"driver": DRIVER, "volumeHandle": name, **(csi or {})}
    reference = {"namespace": "default", "name": name, "uid": uid_of(claim)}
    volume = {**shared, **spec, "capacity": size, "csi": source, "claimRef": reference}
    await client.create(PERSISTENT_VOLUME, {"metadata": {"name": name}, "spec": volume})
    status = {"phase": "Bound", "capacity": size, "accessModes": shared["accessModes"]}
    await client.patch(PERSISTENT_VOLUME_CLAIM, name, {"status": status}, "default", subresource="status")


def using(*claims: str, use: str = "volumeMounts") -> Object:
    """The containers and volumes of a pod that uses the claims."""
    path = "mountPath" if use == "volumeMounts" else "devicePath"
    return {
        "containers": [{"name": "main", "image": "app:1", use: [{"name": each, path: f"/{each}"} for each in claims]}],
        "volumes": [{"name": each, "persistentVolumeClaim": {"claimName": each}} for each in claims],
    }
