"""The container runtime of one node of the playground."""

import asyncio
import re
import secrets
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import NoReturn

from kajitori.api.errors import StatusError
from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object, name_of
from kajitori.api.objects.machines import PLAYGROUND_IMAGE
from kajitori.api.objects.pods import containers_of, node_name
from kajitori.api.values.quantity import milli, value
from kajitori.apiserver.streams.kubelets import node_host
from kajitori.kit.clock import Clock, within
from kajitori.kit.translations import Message
from kajitori.kubelet.pods.state import container_named
from kajitori.kubelet.probes.prober import FIELDS
from kajitori.kubelet.runtime import interface as cri
from kajitori.kubelet.runtime import labels
from kajitori.learn.containers.bases import config_of, programs_of, root_of, user_of
from kajitori.learn.containers.container import START_FAILED, Container
from kajitori.learn.containers.engines import Engines
from kajitori.learn.containers.image_store import ImageStore, Place, full_name, short_name
from kajitori.learn.containers.images import Image, Registry
from kajitori.learn.containers.machine import ContainerMachine
from kajitori.learn.containers.network import Fabric, PodNetwork
from kajitori.learn.containers.network_log import NetworkLog
from kajitori.learn.containers.notices import Notices
from kajitori.learn.containers.volumes import VOLUME_MAX, Disks
from kajitori.learn.shell.call import Failure
from kajitori.learn.shell.engine import Engine
from kajitori.learn.shell.filesystem import FILE, FileSystem, Inode, Mount, User, Volume, encode
from kajitori.learn.shell.pace import Pace
from kajitori.learn.shell.streams import Input

STEP_S = 0.02
"""All containers that never wait take 50 steps per second together."""
_MESSAGE_LINES = 80


@dataclass(frozen=True, slots=True)
class Shared:
    """The state that the runtimes of all nodes share."""

    clock: Clock
    engine: Engine
    engines: Engines
    registry: Registry
    images: ImageStore
    fabric: Fabric
    disks: Disks
    notices: Notices
    turns: asyncio.Lock = field(default_factory=asyncio.Lock)


@dataclass(slots=True)
class Sandbox:
    record: cri.SandboxRecord
    pod: Object
    address: str
    failures: NetworkLog


def _single_file(text: str) -> Mount:
    return Mount(Volume({"file": text}, {"file": Inode(FILE, 0o666)}, size_max=VOLUME_MAX), "file")


def _resolv_conf(dns: cri.DnsConfig) -> str:
    lines = [("search", *dns.searches), *(("nameserver", each) for each in dns.servers), ("options", *dns.options)]
    return "".join(" ".join(words) + "\n" for words in lines if words[1:])


def _placeholder_arguments(pod: Object, name: str) -> tuple[str, ...]:
    """Its ports, or `once` in an init container or a Job."""
    container = container_named(pod["spec"], name) or {}
    is_of_job = any(each["kind"] == "Job" for each in pod["metadata"].get("ownerReferences") or ())
    if not container.get("restartPolicy") and (is_of_job or container not in pod["spec"]["containers"]):
        return ("once",)
    declared = [each["containerPort"] for each in container.get("ports") or ()]
    actions = (container.get(probe, {}).get(kind) for probe in FIELDS.values() for kind in ("httpGet", "tcpSocket"))
    probed = [each["port"] for each in actions if each and declared and isinstance(each["port"], int)]
    return tuple(map(str, (*declared, *probed)))


def _placeholder_config(pod: Object, config: cri.ContainerConfig) -> cri.ContainerConfig:
    """A placeholder ignores every command but an interactive shell."""
    command = *config.command, *config.args
    if config.stdin and re.fullmatch("(/bin/)?(ba|a)?sh( -[il]+)*", " ".join(command)):
        return replace(config, command=command, args=())
    return replace(config, command=(), args=_placeholder_arguments(pod, config.name))


class PlaygroundRuntime:
    """A `Runtime`. The terminal reaches `running` directly, instead of through URLs."""

    def __init__(self, node: Object, shared: Shared) -> None:
        self._node, self._shared, self._clock = node, shared, shared.clock
        self.boxes: dict[str, Sandbox] = {}
        self.running: dict[str, Container] = {}
        """Includes those that have ended, until the kubelet removes them."""
        self._pulled: dict[str, Image] = {}
        self._loaded: dict[str, str] = {}
        """The content that was last loaded under each name. A later pull replaces its image."""
        self._events: asyncio.Queue[cri.RuntimeEvent] = asyncio.Queue()
        """Holds at most one event for each container."""

    def has_lost(self, status: Object) -> bool:
        """Whether a container's status shows a run that ended when the page was closed."""
        return "running" in status["state"] and status.get("containerID", "").partition("://")[2] not in self.running

    async def version(self) -> cri.RuntimeVersion:
        return cri.RuntimeVersion("playground", "1")

    async def health(self) -> cri.RuntimeHealth:
        return cri.RuntimeHealth(strict_groups=True)

    async def events(self) -> AsyncIterator[cri.RuntimeEvent]:
        while True:
            yield await self._events.get()

    async def run_sandbox(self, config: cri.SandboxConfig) -> str:
        fabric = self._shared.fabric
        if (pod := fabric.objects.cached(POD, config.name, config.namespace)) is None:
            raise cri.RuntimeNotFound(f"pod {config.name} is gone")
        if not (address := node_host(self._node) if pod["spec"].get("hostNetwork") else fabric.assign_address(pod)):
            raise cri.RuntimeFailure("failed to setup network for sandbox: no IP addresses available in range set")
        fabric.add_host(address, f"pod/{config.name}")
        record = cri.SandboxRecord(
            id=secrets.token_hex(32),
            name=config.name,
            namespace=config.namespace,
            uid=config.uid,
            attempt=config.attempt,
            ready=True,
            created_s=self._clock.now(),
            ips=(address,),
            labels=config.labels,
            annotations=config.annotations,
        )
        self.boxes[record.id] = Sandbox(record, pod, address, NetworkLog(self._clock))
        return record.id

    async def stop_sandbox(self, sandbox_id: str) -> None:
        for each in [each for each in self.running.values() if each.record.sandbox_id == sandbox_id]:
            await self.stop_container(each.record.id, 0)
        if (box := self.boxes.get(sandbox_id)) and box.record.ready:
            box.record = replace(box.record, ready=False)
            if not box.pod["spec"].get("hostNetwork"):
                self._shared.fabric.remove_host(box.address)

    async def remove_sandbox(self, sandbox_id: str) -> None:
        await self.stop_sandbox(sandbox_id)
        self.boxes.pop(sandbox_id, None)
        self.running = {key: each for key, each in self.running.items() if each.record.sandbox_id != sandbox_id}

    async def sandboxes(self, pod_uid: str = "") -> Sequence[cri.SandboxRecord]:
        return [box.record for box in reversed(self.boxes.values()) if pod_uid in ("", box.record.uid)]

    async def create_container(self, sandbox_id: str, config: cri.ContainerConfig, sandbox: cri.SandboxConfig) -> str:
        shared, box, image = self._shared, self.boxes[sandbox_id], self._pulled[config.image]
        self._report_gaps(box.pod, config, sandbox)
        if image.is_placeholder:
            config = _placeholder_config(box.pod, config)
            shared.notices.record(box.pod, "placeholder", short_name(image.name))
        try:
            await shared.engines.load_for(image.programs)
            files = self._file_system(image, config, sandbox)
        except Failure as error:
            raise cri.RuntimeFailure(error.text) from None
        except OSError as error:
            raise cri.RuntimeFailure(f"failed to prepare the root file system: {error}") from None

        gaps: set[str] = set()

        def report(kind: str, *values: str) -> None:
            gaps.add(kind)
            shared.notices.report(box.pod, kind, *values)

        def report_end(container: Container) -> None:
            if gaps and image.root and 0 < container.record.exit_code <= START_FAILED:
                report("offer", short_name(image.name))
            self._report_end(container)

        def report_missing(program: str) -> str:
            report("program", program, image.name.removeprefix("docker.io/library/"))
            return ""

        def report_kernel_file(path: str) -> None:
            if path.startswith(("/proc/", "/sys/")):
                shared.notices.report(box.pod, "gap", "/proc, /sys")

        files.on_missing = report_kernel_file
        machine = ContainerMachine(
            hostname=sandbox.hostname or name_of(self._node),
            files=files,
            programs=programs_of(image),
            network=PodNetwork(shared.fabric, box.pod, box.address, files, box.failures),
            engine=shared.engine,
            engines=shared.engines,
            clock=self._clock,
            pace=Pace(self._clock, STEP_S, shared.turns),
            report_missing=report_missing,
            report_gap=partial(report, "gap"),
            language=lambda: shared.notices.language,
            is_busybox=image.is_busybox,
            image=image,
            resources=config.resources,
            node_cores=milli(self._node["status"]["capacity"]["cpu"]) / 1000,
            node_memory_bytes=value(self._node["status"]["capacity"]["memory"]),
        )
        record = cri.ContainerRecord(
            id=secrets.token_hex(32),
            sandbox_id=sandbox_id,
            name=config.name,
            attempt=config.attempt,
            state=cri.ContainerState.CREATED,
            created_s=self._clock.now(),
            image=image.name,
            image_ref=PLAYGROUND_IMAGE + image.name,
            log_path=str(Path(sandbox.log_directory, config.log_path)),
            labels=config.labels,
            annotations=config.annotations,
        )
        self.running[record.id] = Container(record, config, machine, report_end)
        return record.id

    def _report_gaps(self, pod: Object, config: cri.ContainerConfig, sandbox: cri.SandboxConfig) -> None:
        notices, container, security = (
            self._shared.notices,
            container_named(pod["spec"], config.name) or {},
            config.security,
        )
        gaps = {
            "hostPort": any(each.host_port for each in sandbox.port_mappings) and not pod["spec"].get("hostNetwork"),
            "shareProcessNamespace, hostPID, --target": config.namespaces.pid is not cri.NamespaceMode.CONTAINER,
            "capabilities.add, privileged": security.add_capabilities or security.privileged,
            "seccompProfile: Localhost": security.seccomp.local,
            "sysctls": (pod["spec"].get("securityContext") or {}).get("sysctls"),
            "limits.ephemeral-storage": "ephemeral-storage" in (container.get("resources", {}).get("limits") or ()),
            "grpc": any("grpc" in (container.get(probe) or ()) for probe in FIELDS.values()),
        }
        for what in filter(gaps.get, gaps):
            notices.report(pod, "gap", what)
        if gaps["grpc"]:
            raise cri.RuntimeFailure(notices.text("gap", "grpc"))

    def _file_system(self, image: Image, config: cri.ContainerConfig, sandbox: cri.SandboxConfig) -> FileSystem:
        root, security = root_of(image), config.security
        root.texts["etc/hostname"] = f"{sandbox.hostname or name_of(self._node)}\n"
        root.texts["etc/resolv.conf"] = _resolv_conf(sandbox.dns or cri.DnsConfig())
        files = FileSystem({"/": Mount(root)}, self._clock.now)
        for each in config.mounts:
            # The kubelet itself writes the hosts file and that for the termination message.
            mount = self._shared.disks.mounts.get(each.host_path) or _single_file(
                Path(each.host_path).read_text("utf-8")
            )
            files.mounts[files.resolve(each.container_path)] = mount._replace(read_only=each.read_only)
        files.make_directories(config.working_dir or image.working_dir)
        files.mounts["/"] = Mount(root, read_only=security.read_only_root)
        own = user_of(image, files)
        user = own if security.run_as_user in (None, own.uid) else User(security.run_as_user or 0)
        gid = user.gid if security.run_as_group is None else security.run_as_group
        files.user = User(user.uid, gid, security.supplemental_groups)
        return files

    def _report_end(self, container: Container) -> None:
        """The kubelet takes the termination message from files."""
        record = container.record
        with suppress(OSError, KeyError):
            last = list(container.log.entries)[-_MESSAGE_LINES:]
            lines = (b"%b %b F %b\n" % (each.timestamp, each.stream, each.content.removesuffix(b"\n")) for each in last)
            Path(record.log_path).write_bytes(b"".join(lines))
            message = container.files.read(record.annotations[labels.TERMINATION_PATH])
            Path(record.annotations[labels.TERMINATION_HOST_PATH]).write_bytes(encode(message))
        self._events.put_nowait(cri.RuntimeEvent(cri.RuntimeEventKind.EXITED, record.id))

    def _container(self, container_id: str) -> Container:
        if container_id not in self.running:
            raise cri.RuntimeNotFound(f"container {container_id} not found")
        return self.running[container_id]

    async def start_container(self, container_id: str) -> None:
        self._container(container_id).start()

    async def stop_container(self, container_id: str, grace_s: float) -> None:
        if container := self.running.get(container_id):
            await container.stop(grace_s)

    async def remove_container(self, container_id: str) -> None:
        await self.stop_container(container_id, 0)
        self.running.pop(container_id, None)

    async def containers(self, pod_uid: str) -> Sequence[cri.ContainerRecord]:
        return [
            each.record for each in reversed(self.running.values()) if each.record.labels[labels.POD_UID] == pod_uid
        ]

    async def alive(self) -> Mapping[str, str]:
        boxes = {key: box.record.uid for key, box in self.boxes.items() if box.record.ready}
        return boxes | {
            key: each.record.labels[labels.POD_UID] for key, each in self.running.items() if each.is_running
        }

    async def exec_sync(self, container_id: str, command: Sequence[str], timeout_s: float) -> cri.ExecResult:
        out, err = Input(), Input()
        run = self._container(container_id).execute(command, Input.of(), out.write, err.write)
        try:
            code = await (within(self._clock, timeout_s, run) if timeout_s else run)
            out.close()
            err.close()
            return cri.ExecResult(encode(await out.read_until()), encode(await err.read_until()), code)
        except TimeoutError:
            raise cri.RuntimeDeadline(f"timeout {timeout_s:g}s exceeded") from None
        except (StatusError, Failure) as error:
            raise cri.RuntimeFailure(str(error)) from None

    async def update_resources(self, container_id: str, resources: cri.Resources) -> None:
        self._container(container_id).machine.resources = resources

    async def usage(self) -> Sequence[cri.ContainerUsage]:
        now_s = self._clock.now()
        return [
            cri.ContainerUsage(container_id=key, timestamp_s=now_s, memory_working_set_bytes=each.machine.memory_bytes)
            for key, each in self.running.items()
        ]

    def _users_of(self, name: str) -> Iterator[tuple[Object, Object]]:
        """The pods and containers of this node with the image."""
        for pod in self._shared.fabric.objects.cached_list(POD):
            if node_name(pod) == name_of(self._node):
                yield from (
                    (pod, each) for each in containers_of(pod["spec"]) if full_name(each["image"]) == full_name(name)
                )

    def _why_missing(self, name: str) -> str:
        """The kind of its notice."""
        if self._shared.images.content(Place.NODES, name):
            return "always"
        if self._shared.images.content(Place.DOCKER, name):
            return "unloaded"
        if self._shared.registry.entries(name):
            return "tag"
        return "unbuilt" if self._shared.images.has_other_tag(name) else "image"

    async def image(self, name: str) -> cri.ImageRecord | None:
        shared = self._shared
        if (content := shared.images.content(Place.NODES, name)) != self._loaded.get(name, ""):
            self._loaded[name] = content
            self._pulled.pop(name, None)
            if loaded := shared.images.open(content, name):
                self._pulled[name] = loaded
        if (image := self._pulled.get(name)) is None:
            for pod, container in self._users_of(name):
                if container.get("imagePullPolicy") == "Never" and not shared.images.pullable(name):
                    shared.notices.report(pod, self._why_missing(name), short_name(name))
            return None
        user = config_of(image)["User"].partition(":")[0]
        uid, username = (int(user), "") if user.isdecimal() else (None, user)
        return cri.ImageRecord(
            id=name, tags=(name,), digests=(), size_bytes=root_of(image).size, uid=uid, username=username
        )

    async def pull_image(self, name: str, credential: object = None) -> str:
        shared = self._shared
        if image := shared.images.open(shared.images.pullable(name), name):
            self._pulled[name] = image
            return name
        kind, short = self._why_missing(name), short_name(name)
        for pod, _ in self._users_of(name):
            shared.notices.report(pod, kind, short)
            if shared.registry.problem:
                shared.notices.report(pod, "table", shared.registry.problem)
        reason = f"{name}: not found" if kind == "tag" else shared.notices.text(kind, short)
        raise cri.RuntimeFailure(
            f'failed to pull and unpack image "{name}": failed to resolve reference "{name}": {reason}'
        )

    async def _reject(self, *arguments: object, **options: object) -> NoReturn:
        raise cri.RuntimeFailure(
            self._shared.notices.translate(Message("the playground's kubelet has no API and no disk"))
        )

    exec_url = attach_url = port_forward_url = reopen_log = checkpoint = image_disk = images = remove_image = _reject
