"""A container runtime in memory; containers run until a test ends them."""

import asyncio
import itertools
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from kajitori.kit.clock import Clock
from kajitori.kubelet.runtime import labels
from kajitori.kubelet.runtime.credentials import Credential
from kajitori.kubelet.runtime.interface import (
    ContainerConfig,
    ContainerRecord,
    ContainerState,
    ContainerUsage,
    ExecResult,
    ImageDisk,
    ImageRecord,
    Resources,
    RuntimeEvent,
    RuntimeEventKind,
    RuntimeFailure,
    RuntimeHealth,
    RuntimeUnavailable,
    RuntimeVersion,
    SandboxConfig,
    SandboxRecord,
)


def _create_log(path: Path) -> None:
    """Without the file, the kubelet would ask the runtime again and again to reopen it."""
    with suppress(OSError):
        path.touch()


class FakeRuntime:
    def __init__(self, clock: Clock) -> None:
        self.clock = clock
        self.calls: list[tuple[object, ...]] = []
        self.present = {"docker.io/library/app:1", "docker.io/library/init:1"}
        self.configs: dict[str, ContainerConfig] = {}
        self.boxes: dict[str, SandboxRecord] = {}
        self.found: dict[str, ContainerRecord] = {}
        self.exec_codes: dict[str, int] = {}
        """Exit codes by the first word of the command."""
        self.reject: dict[str, str] = {}
        """Maps the name of a method to the message of the error that it raises."""
        self.ends_at_once: dict[str, int] = {}
        """Maps the name of a container to its exit code, if it ends as soon as it starts."""
        self.list_lag_s = 0.0
        """The time for which a container that ends at once is listed as created, and then for as long as running."""
        self.ignores_sigterm: set[str] = set()
        self.state_of_health = RuntimeHealth()
        self.sandbox_configs: list[SandboxConfig] = []
        self.used: Sequence[ContainerUsage] = []
        self._ids = itertools.count(1)
        self._events: asyncio.Queue[RuntimeEvent | None] = asyncio.Queue()

    def _check(self, method: str, *about: object) -> None:
        self.calls.append((method, *about))
        if method in self.reject:
            raise RuntimeFailure(self.reject[method])

    async def version(self) -> RuntimeVersion:
        return RuntimeVersion("containerd", "fake")

    async def health(self) -> RuntimeHealth:
        return self.state_of_health

    async def run_sandbox(self, config: SandboxConfig) -> str:
        self._check("run_sandbox", config.attempt)
        self.sandbox_configs.append(config)
        number = next(self._ids)
        self.boxes[f"box-{number}"] = SandboxRecord(
            id=f"box-{number}",
            name=config.name,
            namespace=config.namespace,
            uid=config.uid,
            attempt=config.attempt,
            ready=True,
            created_s=self.clock.now() + number / 1000,
            ips=(f"10.244.0.{number}",),
            labels=config.labels,
            annotations=config.annotations,
        )
        return f"box-{number}"

    async def stop_sandbox(self, sandbox_id: str) -> None:
        self._check("stop_sandbox", sandbox_id)
        for record in list(self.found.values()):
            if record.sandbox_id == sandbox_id and record.state is ContainerState.RUNNING:
                self.exit(record.id, 137)
        self.boxes[sandbox_id] = replace(self.boxes[sandbox_id], ready=False)

    async def remove_sandbox(self, sandbox_id: str) -> None:
        self._check("remove_sandbox", sandbox_id)
        del self.boxes[sandbox_id]
        self.found = {key: record for key, record in self.found.items() if record.sandbox_id != sandbox_id}

    async def sandboxes(self, pod_uid: str = "") -> Sequence[SandboxRecord]:
        if "sandboxes" in self.reject:
            self._check("sandboxes")
        found = [box for box in self.boxes.values() if pod_uid in ("", box.uid)]
        return sorted(found, key=lambda box: box.created_s, reverse=True)

    async def create_container(self, sandbox_id: str, config: ContainerConfig, sandbox: SandboxConfig) -> str:
        self._check("create_container", config.name)
        number = next(self._ids)
        key = f"container-{number}"
        self.configs[key] = config
        _create_log(Path(sandbox.log_directory, config.log_path))
        self.found[key] = ContainerRecord(
            id=key,
            sandbox_id=sandbox_id,
            name=config.name,
            attempt=config.attempt,
            state=ContainerState.CREATED,
            created_s=self.clock.now() + number / 1000,
            image=config.image,
            image_ref="sha256:1",
            labels=config.labels,
            annotations=config.annotations,
        )
        return key

    async def start_container(self, container_id: str) -> None:
        record = self.found[container_id]
        self._check("start_container", record.name)
        if self.list_lag_s and record.name in self.ends_at_once:
            self._emit(RuntimeEventKind.STARTED, container_id)
            self._emit(RuntimeEventKind.EXITED, container_id)
            await self.clock.sleep(self.list_lag_s)
            self.found[container_id] = replace(record, state=ContainerState.RUNNING, started_s=self.clock.now())
            self.clock.call_later(self.list_lag_s, lambda: self._end(container_id, self.ends_at_once[record.name]))
            return
        self.found[container_id] = replace(record, state=ContainerState.RUNNING, started_s=self.clock.now())
        self._emit(RuntimeEventKind.STARTED, container_id)
        if record.name in self.ends_at_once:
            self.exit(container_id, self.ends_at_once[record.name])

    async def stop_container(self, container_id: str, grace_s: float) -> None:
        record = self.found[container_id]
        self._check("stop_container", record.name, round(grace_s))
        if record.name in self.ignores_sigterm:
            await self.clock.sleep(grace_s)
            self.exit(container_id, 137)
        elif record.state in (ContainerState.RUNNING, ContainerState.UNKNOWN):
            self.exit(container_id, 143 if record.state is ContainerState.RUNNING else 255)

    async def remove_container(self, container_id: str) -> None:
        self._check("remove_container", self.found[container_id].name)
        del self.found[container_id]

    async def containers(self, pod_uid: str) -> Sequence[ContainerRecord]:
        found = [r for r in self.found.values() if r.labels[labels.POD_UID] == pod_uid]
        return sorted(found, key=lambda r: r.created_s, reverse=True)

    async def alive(self) -> dict[str, str]:
        boxes = {box.id: box.uid for box in self.boxes.values() if box.ready}
        running = [r for r in self.found.values() if r.state is ContainerState.RUNNING]
        return boxes | {r.id: r.labels[labels.POD_UID] for r in running}

    async def exec_sync(self, container_id: str, command: Sequence[str], timeout_s: float) -> ExecResult:
        self._check("exec", *command)
        return ExecResult(b"", b"", self.exec_codes.get(command[0], 0))

    async def exec_url(
        self, container_id: str, command: Sequence[str], *, tty: bool, stdin: bool, stdout: bool, stderr: bool
    ) -> str:
        raise RuntimeFailure("a fake container does not support streams")

    async def attach_url(self, container_id: str, *, tty: bool, stdin: bool, stdout: bool, stderr: bool) -> str:
        raise RuntimeFailure("a fake container does not support streams")

    async def port_forward_url(self, sandbox_id: str, ports: Sequence[int]) -> str:
        raise RuntimeFailure("a fake container does not support streams")

    async def reopen_log(self, container_id: str) -> None:
        self._check("reopen_log", self.found[container_id].name)

    async def checkpoint(self, container_id: str, archive: Path, timeout_s: int) -> None:
        self._check("checkpoint", self.found[container_id].name, archive.name, timeout_s)

    async def update_resources(self, container_id: str, resources: Resources) -> None:
        name = self.found[container_id].name
        self._check("update_resources", name, resources.cpu_quota, resources.memory_limit_bytes)
        if resources.cpuset:
            config = self.configs[container_id]
            self.configs[container_id] = replace(config, resources=replace(config.resources, cpuset=resources.cpuset))

    async def usage(self) -> Sequence[ContainerUsage]:
        return self.used

    async def image_disk(self) -> ImageDisk:
        return ImageDisk("/", 0, 0)

    async def image(self, name: str) -> ImageRecord | None:
        return ImageRecord(id=name, tags=(name,), digests=(), size_bytes=10) if name in self.present else None

    async def images(self) -> Sequence[ImageRecord]:
        return []

    async def pull_image(self, name: str, credential: Credential | None = None) -> str:
        self._check("pull_image", name, credential and credential.username)
        self.present.add(name)
        return name

    async def remove_image(self, name: str) -> None:
        self._check("remove_image", name)
        self.present.discard(name)

    def break_off(self) -> None:
        """Break off the stream of events; its readers must subscribe again."""
        self._events.put_nowait(None)

    async def events(self) -> AsyncIterator[RuntimeEvent]:
        while True:
            event = await self._events.get()
            if event is None:
                raise RuntimeUnavailable("the event stream was interrupted")
            yield event

    def _emit(self, kind: RuntimeEventKind, container_id: str) -> None:
        self._events.put_nowait(RuntimeEvent(kind, container_id))

    def exit(self, container_id: str, code: int, reason: str = "") -> None:
        """End a container's main process."""
        self._end(container_id, code, reason)
        self._emit(RuntimeEventKind.EXITED, container_id)

    def _end(self, container_id: str, code: int, reason: str = "") -> None:
        record = self.found[container_id]
        self.found[container_id] = replace(
            record,
            state=ContainerState.EXITED,
            exit_code=code,
            finished_s=self.clock.now(),
            reason=reason or ("Completed" if code == 0 else "Error"),
        )

    def running(self, name: str) -> ContainerRecord | None:
        return next((r for r in self.found.values() if r.name == name and r.state is ContainerState.RUNNING), None)

    def done(self, method: str) -> list[tuple[object, ...]]:
        """The arguments of all calls of a method, in order."""
        return [call[1:] for call in self.calls if call[0] == method]
