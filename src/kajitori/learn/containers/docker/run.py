"""`docker run`, and the commands for its containers. They end when the page is loaded again; named volumes stay."""

import asyncio
import re
import secrets
from dataclasses import replace
from functools import partial

from kajitori.api.kinds.core import NODE
from kajitori.kit.tables import aligned
from kajitori.kit.translations import Message
from kajitori.kubelet.runtime import interface as cri
from kajitori.learn.containers.bases import root_of, user_of
from kajitori.learn.containers.container import Container
from kajitori.learn.containers.docker.host import Host, Started
from kajitori.learn.containers.docker.node_shell import run_on_node
from kajitori.learn.containers.images import Image
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.filesystem import FileSystem, Mount, decode
from kajitori.learn.shell.flags import Flags
from kajitori.learn.shell.other_clusters import NODE_NAME
from kajitori.learn.shell.streams import Input
from kajitori.learn.shell.utilities import leading_options, options
from kajitori.learn.traffic.responses import Request, Response
from kajitori.learn.traffic.routing import HOST_ADDRESS

CONTAINERS_MAX = 20
_STOP_S = 10
_RUN = "d,detach p,publish= e,env= v,volume= w,workdir= name= entrypoint= platform= rm i,interactive t,tty"


def _error(text: str, code: int = 125) -> Failure:
    return Failure(f"docker: Error response from daemon: {text}", code)


def _find(host: Host, word: str) -> Container:
    by_id = [each for each in host.containers.values() if word and each.container.record.id.startswith(word)]
    if (found := host.containers.get(word) or (by_id[0] if len(by_id) == 1 else None)) is None:
        note = f"\n[{host.shared.notices.text('node', word)}]" if NODE_NAME.fullmatch(word) else ""
        raise _error(f"No such container: {word}{note}", 1)
    return found.container


def _parse_ports(host: Host, flags: Flags) -> dict[int, int]:
    ports = {}
    for each in flags.every("publish"):
        if not (found := re.fullmatch(r"(?:127\.0\.0\.1:|0\.0\.0\.0:)?([1-9][0-9]{0,4}):([0-9]{1,5})(/tcp)?", each)):
            raise Failure(Message(t"docker: -p {each} is not available here: use -p HOST_PORT:CONTAINER_PORT"), 125)
        if int(found[1]) in host.shared.fabric.forwarded:
            raise _error(f"Bind for 0.0.0.0:{found[1]} failed: port is already allocated")
        ports[int(found[1])] = int(found[2])
    return ports


def _mount_files(host: Host, call: Call, image: Image, flags: Flags) -> FileSystem:
    files, own = host.new_files(root_of(image)), call.machine.files
    for each in flags.every("volume"):
        if not (found := re.fullmatch(r"([\w.-]+|[./][^:]*):(/[^:]+)(:r[ow])?", each)):
            raise Failure(Message(t"docker: -v {each} is not available here: use -v NAME_OR_PATH:/PATH[:ro]"), 125)
        if found[1][0] not in "/.":
            mount = Mount(host.shared.disks.lasting(f"docker/{found[1]}"))
        else:
            if not own.kind(path := own.resolve(call.path(found[1]))):
                own.make_directories(path)
            mount = own.locate(path)
        files.mounts[files.resolve(found[2])] = mount._replace(read_only=found[3] == ":ro")
    files.make_directories(flags.text("workdir", image.working_dir))
    files.user = user_of(image, files)
    return files


def _config_of(call: Call, flags: Flags, name: str) -> cri.ContainerConfig:
    pairs = (each.partition("=") for each in flags.every("env"))
    return cri.ContainerConfig(
        name=name,
        attempt=0,
        image=flags.words[0],
        command=tuple(flags.every("entrypoint")[-1:]),
        args=tuple(flags.words[1:]),
        working_dir=flags.text("workdir"),
        env=tuple((key, text if sign else call.env[key]) for key, sign, text in pairs if sign or key in call.env),
        stdin="interactive" in flags,
        stdin_once="detach" not in flags,
        tty="tty" in flags,
    )


def _create(host: Host, call: Call, flags: Flags, image: Image) -> Container:
    fabric, own_id = host.shared.fabric, secrets.token_hex(32)
    if (name := flags.text("name", own_id[:12])) in host.containers:
        raise _error(
            Message(t'Conflict. The container name "/{name}" is already in use: remove it with `docker rm -f {name}`')
        )
    if len(host.containers) >= CONTAINERS_MAX:
        raise _error(
            Message(t"the playground holds at most {CONTAINERS_MAX} containers: remove one with `docker rm -f`")
        )
    ports, files = _parse_ports(host, flags), _mount_files(host, call, image, flags)
    address = next(each for number in range(2, 254) if (each := f"172.17.0.{number}") not in fabric.hosts)

    async def forward(port: int, request: Request) -> Response:
        return await fabric.deliver(address, port, replace(request, client="172.17.0.1"))

    def release(_container: Container) -> None:
        fabric.remove_host(address)
        for port in ports:
            del fabric.forwarded[port]
            fabric.hosts[HOST_ADDRESS].pop(port, None)
        if "rm" in flags:
            del host.containers[name]

    fabric.add_host(address, f"docker/{name}")
    for outer, inner in ports.items():
        fabric.forwarded[outer] = partial(forward, inner)
        if not any(each.startswith(f"127.0.0.1:{outer}:") for each in flags.every("publish")):
            fabric.hosts[HOST_ADDRESS][outer] = fabric.forwarded[outer]
    record = cri.ContainerRecord(
        id=own_id,
        sandbox_id="",
        name=name,
        attempt=0,
        state=cri.ContainerState.CREATED,
        created_s=host.shared.clock.now(),
        image=image.name,
        image_ref=image.name,
    )
    machine = host.new_machine(image, files, own_id[:12], address, host.shared.notices.show)
    container = Container(record, _config_of(call, flags, name), machine, release)
    host.containers[name] = Started(container, ports)
    return container


async def run(host: Host, call: Call) -> int:
    if not (flags := leading_options(call, _RUN)).words:
        raise Failure("docker: 'docker run' requires at least 1 argument")
    image = host.find(call, flags.words[0])[1]
    await host.shared.engines.load_for(image.programs)
    container = _create(host, call, flags, image)
    try:
        container.start()
    except cri.RuntimeFailure as error:
        raise _error(str(error), 127) from None
    if "detach" in flags:
        call.out(f"{container.record.id}\n")
        return 0
    try:
        return await container.attach(call.stdin if "interactive" in flags else None, call.out, call.err, replays=True)
    except asyncio.CancelledError:
        await container.stop(0)
        raise


async def execute(host: Host, call: Call) -> int:
    if len((flags := leading_options(call, "i,interactive t,tty")).words) < 2:
        raise Failure("docker: 'docker exec' requires at least 2 arguments")
    stdin, containers = call.stdin if "interactive" in flags else Input.of(), call.context.containers
    node = containers and host.shared.fabric.objects.cached(NODE, containers.node_named(flags.words[0]))
    if node and flags.words[0] not in host.containers:
        return await run_on_node(host, replace(call, stdin=stdin), node, flags.words[1:])
    return await _find(host, flags.words[0]).execute(flags.words[1:], stdin, call.out, call.err)


async def print_logs(host: Host, call: Call) -> int:
    flags = options("docker logs", "f,follow n,tail#", call.arguments, 1)
    log = _find(host, "".join(flags.words)).log
    async for entries in log.read(flags.number("tail") if "tail" in flags else None, follow="follow" in flags):
        for each in entries:
            (call.out if each.stream == b"stdout" else call.err)(decode(each.content))
    return 0


async def list_containers(host: Host, call: Call) -> int:
    flags = options("docker ps", "a,all q,quiet", call.arguments, 0)
    if "quiet" not in flags:
        call.err(f"[{host.shared.notices.text('gap', 'the containers of nodes and pods in docker ps')}]\n")
    rows = [("CONTAINER ID", "IMAGE", "STATUS", "PORTS", "NAMES")]
    for name, each in reversed(host.containers.items()):
        record, ports = each.container.record, ", ".join(f"{outer}->{inner}/tcp" for outer, inner in each.ports.items())
        if each.container.is_running:
            rows.append((record.id[:12], record.image, "Up", ports, name))
        elif "all" in flags:
            rows.append((record.id[:12], record.image, f"Exited ({record.exit_code})", "", name))
    call.out("".join(f"{line}\n" for line in ([row[0] for row in rows[1:]] if "quiet" in flags else aligned(rows))))
    return 0


async def stop(host: Host, call: Call, grace_s: int = _STOP_S) -> int:
    flags = options("docker stop", "t,timeout#", call.arguments)
    for word in flags.words:
        await _find(host, word).stop(flags.number("timeout", grace_s))
        call.out(f"{word}\n")
    return 0


async def remove(host: Host, call: Call) -> int:
    flags = options("docker rm", "f,force", call.arguments)
    for word in flags.words:
        try:
            container = _find(host, word)
        except Failure:
            if "force" in flags:
                continue
            raise
        if container.is_running and "force" not in flags:
            raise _error(
                Message(t'cannot remove container "{word}": container is running: stop it first, or use -f'),
                1,
            )
        await container.stop(0)
        host.containers.pop(container.record.name, None)
        call.out(f"{word}\n")
    return 0
