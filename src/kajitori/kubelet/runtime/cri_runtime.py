"""The runtime over CRI (gRPC on containerd's socket), and containerd's own event stream.

Each method of the service is a path and a response type in one table; nothing here decides anything.
"""

import re
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from pathlib import Path
from typing import Any
from urllib.parse import quote

from kajitori.kit.rpc import Channel, RpcError, parse
from kajitori.kubelet.cri import events_pb2
from kajitori.kubelet.cri import runtime_pb2 as pb
from kajitori.kubelet.metrics import AgentMetrics
from kajitori.kubelet.runtime.credentials import Credential
from kajitori.kubelet.runtime.cri_messages import (
    container_config,
    container_record,
    container_usage,
    image_record,
    resources,
    runtime_health,
    sandbox_config,
    sandbox_record,
)
from kajitori.kubelet.runtime.emulated_images import NO_VARIANT, EmulatedImages
from kajitori.kubelet.runtime.interface import (
    AroundPull,
    ContainerConfig,
    ContainerRecord,
    ContainerUsage,
    ExecResult,
    ImageDisk,
    ImageRecord,
    Resources,
    RuntimeDeadline,
    RuntimeEvent,
    RuntimeEventKind,
    RuntimeFailure,
    RuntimeHealth,
    RuntimeNotFound,
    RuntimeUnavailable,
    RuntimeVersion,
    SandboxConfig,
    SandboxRecord,
)
from kajitori.kubelet.runtime.labels import POD_UID

CALL_TIMEOUT_S = 120.0
EXEC_MARGIN_S = 30.0
"""How much longer than its timeout a command may take."""

_METHODS = {
    "RuntimeService": (
        "Version Status RunPodSandbox StopPodSandbox RemovePodSandbox PodSandboxStatus ListPodSandbox CreateContainer",
        "StartContainer StopContainer RemoveContainer ListContainers ContainerStatus UpdateContainerResources",
        "ReopenContainerLog CheckpointContainer ExecSync Exec Attach PortForward ListContainerStats",
    ),
    "ImageService": ("ListImages ImageStatus PullImage RemoveImage ImageFsInfo",),
}

_PATHS = {
    name: f"/runtime.v1.{service}/{name}" for service, names in _METHODS.items() for name in " ".join(names).split()
}
_SUBSCRIBE = "/containerd.services.events.v1.Events/Subscribe"

_OPERATIONS = {
    name: re.sub("(?<=[a-z])(?=[A-Z])", "_", name).lower().replace("pod_sandbox", "podsandbox") for name in _PATHS
}
"""The names of the methods in metrics: `create_container`, `run_podsandbox`."""

_TOPICS: dict[str, tuple[RuntimeEventKind, Any]] = {
    "/tasks/start": (RuntimeEventKind.STARTED, events_pb2.TaskStart),
    "/tasks/exit": (RuntimeEventKind.EXITED, events_pb2.TaskExit),
    "/tasks/oom": (RuntimeEventKind.OUT_OF_MEMORY, events_pb2.TaskOOM),
}
_FILTERS = [f'topic=="{topic}"' for topic in _TOPICS]

_FAILURES: Mapping[str, type[RuntimeFailure]] = {
    "Unavailable": RuntimeUnavailable,
    "NotFound": RuntimeNotFound,
    "DeadlineExceeded": RuntimeDeadline,
}


def _with_remedy(message: str) -> str:
    """runc's message for the limit of kernel keys reads as if a disk were full."""
    if "session key: disk quota exceeded" not in message:
        return message
    return f"{message} (no kernel key is left: raise the sysctls kernel.keys.maxkeys and kernel.keys.maxbytes)"


def _given(method: str, response: str) -> str:
    """Check that a call has returned the id of what it made, or nobody could find that again."""
    if not response:
        raise RuntimeFailure(f"{method} has returned no id")
    return response


class CriRuntime:
    """Close it with `close`; one channel serves every call."""

    def __init__(
        self,
        socket_path: str,
        metrics: AgentMetrics | None = None,
        around_pull: AroundPull | None = None,
        *,
        has_cgroups: bool = True,
        emulated: EmulatedImages | None = None,
    ) -> None:
        """`metrics` count the calls and their failures. Without cgroups, containerd would report the usage of the whole
        session for each container, so only that of disks is passed on."""
        self._has_cgroups = has_cgroups
        self._metrics = metrics or AgentMetrics()
        self._around_pull = around_pull
        self._emulated = emulated
        self._channel = Channel(f"unix:{quote(socket_path)}")

    async def close(self) -> None:
        await self._channel.close()

    async def _call(self, name: str, request: Any, timeout_s: float | None = CALL_TIMEOUT_S) -> Any:
        """With `timeout_s` None there is no time limit."""
        began_s = time.monotonic()
        try:
            response = await self._channel.call(_PATHS[name], request.SerializeToString(), timeout_s)
            return parse(getattr(pb, f"{name}Response"), response)
        except RpcError as error:
            self._metrics.runtime_errors.add(_OPERATIONS[name])
            raise _FAILURES.get(error.code, RuntimeFailure)(_with_remedy(str(error))) from None
        finally:
            self._metrics.runtime.add(time.monotonic() - began_s, _OPERATIONS[name])

    async def version(self) -> RuntimeVersion:
        response = await self._call("Version", pb.VersionRequest())
        return RuntimeVersion(response.runtime_name, response.runtime_version)

    async def health(self) -> RuntimeHealth:
        return runtime_health(await self._call("Status", pb.StatusRequest()))

    async def run_sandbox(self, config: SandboxConfig) -> str:
        request = pb.RunPodSandboxRequest(config=sandbox_config(config), runtime_handler=config.runtime_handler)
        return _given("RunPodSandbox", (await self._call("RunPodSandbox", request)).pod_sandbox_id)

    async def stop_sandbox(self, sandbox_id: str) -> None:
        await self._call("StopPodSandbox", pb.StopPodSandboxRequest(pod_sandbox_id=sandbox_id))

    async def remove_sandbox(self, sandbox_id: str) -> None:
        await self._call("RemovePodSandbox", pb.RemovePodSandboxRequest(pod_sandbox_id=sandbox_id))

    async def sandboxes(self, pod_uid: str = "") -> Sequence[SandboxRecord]:
        selector = {POD_UID: pod_uid} if pod_uid else {}
        request = pb.ListPodSandboxRequest(filter=pb.PodSandboxFilter(label_selector=selector))
        records = []
        for item in (await self._call("ListPodSandbox", request)).items:
            network = await self._sandbox_network(item.id) if pod_uid else None
            records.append(sandbox_record(item, network))
        return sorted(records, key=lambda record: record.created_s, reverse=True)

    async def _sandbox_network(self, sandbox_id: str) -> pb.PodSandboxNetworkStatus | None:
        try:
            response = await self._call("PodSandboxStatus", pb.PodSandboxStatusRequest(pod_sandbox_id=sandbox_id))
        except RuntimeNotFound:
            return None
        return response.status.network  # type: ignore[no-any-return]

    async def create_container(self, sandbox_id: str, config: ContainerConfig, sandbox: SandboxConfig) -> str:
        request = pb.CreateContainerRequest(
            pod_sandbox_id=sandbox_id, config=container_config(config), sandbox_config=sandbox_config(sandbox)
        )
        return _given("CreateContainer", (await self._call("CreateContainer", request)).container_id)

    async def start_container(self, container_id: str) -> None:
        await self._call("StartContainer", pb.StartContainerRequest(container_id=container_id))

    async def stop_container(self, container_id: str, grace_s: float) -> None:
        request = pb.StopContainerRequest(container_id=container_id, timeout=round(grace_s))
        await self._call("StopContainer", request, timeout_s=grace_s + CALL_TIMEOUT_S)

    async def remove_container(self, container_id: str) -> None:
        await self._call("RemoveContainer", pb.RemoveContainerRequest(container_id=container_id))

    async def containers(self, pod_uid: str) -> Sequence[ContainerRecord]:
        request = pb.ListContainersRequest(filter=pb.ContainerFilter(label_selector={POD_UID: pod_uid}))
        records = []
        for item in (await self._call("ListContainers", request)).containers:
            try:
                response = await self._call("ContainerStatus", pb.ContainerStatusRequest(container_id=item.id))
            except RuntimeNotFound:
                continue
            if not response.status.id or not response.status.created_at:
                raise RuntimeFailure(f"the status of container {item.id} is empty")
            records.append(container_record(response.status, item.pod_sandbox_id))
        return sorted(records, key=lambda record: record.created_s, reverse=True)

    async def alive(self) -> Mapping[str, str]:
        boxes = pb.PodSandboxFilter(state=pb.PodSandboxStateValue(state=pb.SANDBOX_READY))
        containers = pb.ContainerFilter(state=pb.ContainerStateValue(state=pb.CONTAINER_RUNNING))
        found = [
            *(await self._call("ListPodSandbox", pb.ListPodSandboxRequest(filter=boxes))).items,
            *(await self._call("ListContainers", pb.ListContainersRequest(filter=containers))).containers,
        ]
        return {item.id: item.labels[POD_UID] for item in found if POD_UID in item.labels}

    async def exec_sync(self, container_id: str, command: Sequence[str], timeout_s: float) -> ExecResult:
        request = pb.ExecSyncRequest(container_id=container_id, cmd=list(command), timeout=max(0, round(timeout_s)))
        limit_s = timeout_s + EXEC_MARGIN_S if timeout_s > 0 else None
        response = await self._call("ExecSync", request, timeout_s=limit_s)
        return ExecResult(response.stdout, response.stderr, response.exit_code)

    async def exec_url(
        self, container_id: str, command: Sequence[str], *, tty: bool, stdin: bool, stdout: bool, stderr: bool
    ) -> str:
        request = pb.ExecRequest(
            container_id=container_id, cmd=list(command), tty=tty, stdin=stdin, stdout=stdout, stderr=stderr
        )
        return str((await self._call("Exec", request)).url)

    async def attach_url(self, container_id: str, *, tty: bool, stdin: bool, stdout: bool, stderr: bool) -> str:
        request = pb.AttachRequest(container_id=container_id, tty=tty, stdin=stdin, stdout=stdout, stderr=stderr)
        return str((await self._call("Attach", request)).url)

    async def port_forward_url(self, sandbox_id: str, ports: Sequence[int]) -> str:
        request = pb.PortForwardRequest(pod_sandbox_id=sandbox_id, port=list(ports))
        return str((await self._call("PortForward", request)).url)

    async def reopen_log(self, container_id: str) -> None:
        await self._call("ReopenContainerLog", pb.ReopenContainerLogRequest(container_id=container_id))

    async def checkpoint(self, container_id: str, archive: Path, timeout_s: int) -> None:
        limit_s = max(timeout_s, round(CALL_TIMEOUT_S))
        request = pb.CheckpointContainerRequest(container_id=container_id, location=str(archive), timeout=limit_s)
        await self._call("CheckpointContainer", request, timeout_s=limit_s)

    async def update_resources(self, container_id: str, wanted: Resources) -> None:
        request = pb.UpdateContainerResourcesRequest(container_id=container_id, linux=resources(wanted))
        await self._call("UpdateContainerResources", request)

    async def usage(self) -> Sequence[ContainerUsage]:
        response = await self._call("ListContainerStats", pb.ListContainerStatsRequest())
        for item in () if self._has_cgroups else response.stats:
            item.ClearField("cpu")
            item.ClearField("memory")
        return [container_usage(item) for item in response.stats]

    async def image_disk(self) -> ImageDisk:
        found = (await self._call("ImageFsInfo", pb.ImageFsInfoRequest())).image_filesystems
        if not found:
            raise RuntimeFailure("the runtime does not report its image file system")
        return ImageDisk(found[0].fs_id.mountpoint, found[0].used_bytes.value, found[0].inodes_used.value)

    async def image(self, name: str) -> ImageRecord | None:
        response = await self._call("ImageStatus", pb.ImageStatusRequest(image=pb.ImageSpec(image=name)))
        return image_record(response.image) if response.HasField("image") else None

    async def images(self) -> Sequence[ImageRecord]:
        return [image_record(item) for item in (await self._call("ListImages", pb.ListImagesRequest())).images]

    async def pull_image(self, name: str, credential: Credential | None = None) -> str:
        if self._around_pull is None:
            return await self._pull_any_variant(name, credential)
        return await self._around_pull(lambda: self._pull_any_variant(name, credential))

    async def _pull_any_variant(self, name: str, credential: Credential | None) -> str:
        try:
            return await self._pull(name, credential)
        except RuntimeFailure as error:
            if self._emulated is None or NO_VARIANT not in str(error):
                raise
            image_id = await self._emulated.pull(name, lambda variant: self._pull(variant, credential), self.image)
            if image_id is None:
                raise
            return image_id

    async def _pull(self, name: str, credential: Credential | None) -> str:
        auth = None
        if credential:
            address = f"https://{credential.server}" if credential.server else ""
            auth = pb.AuthConfig(username=credential.username, password=credential.password, server_address=address)
        request = pb.PullImageRequest(image=pb.ImageSpec(image=name), auth=auth)
        try:
            return str((await self._call("PullImage", request, timeout_s=None)).image_ref)
        except RuntimeFailure as error:
            if " code = Unknown " not in str(error):
                raise
            # People see this message, and a status that says nothing is in their way.
            raise RuntimeFailure(error.description) from None

    async def remove_image(self, name: str) -> None:
        await self._call("RemoveImage", pb.RemoveImageRequest(image=pb.ImageSpec(image=name)))

    async def events(self) -> AsyncIterator[RuntimeEvent]:
        request = events_pb2.SubscribeRequest(filters=_FILTERS).SerializeToString()
        try:
            async for response in self._channel.stream(_SUBSCRIBE, request):
                envelope = parse(events_pb2.Envelope, response)
                kind, message = _TOPICS.get(envelope.topic, (None, None))
                if kind is None or message is None:
                    continue
                body = message.FromString(envelope.event.value)
                if getattr(body, "id", "") in ("", body.container_id):
                    yield RuntimeEvent(kind, body.container_id)
        except RpcError as error:
            raise RuntimeUnavailable(error.details or "the event stream was interrupted") from None
