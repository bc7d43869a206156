"""`docker`, `placeholder`, and the programs of images that also run in the terminal."""

from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial

from kajitori.kit.tables import aligned
from kajitori.kit.translations import Message
from kajitori.learn.containers.bases import root_of
from kajitori.learn.containers.docker import run
from kajitori.learn.containers.docker.build import build
from kajitori.learn.containers.docker.host import Host, place_of
from kajitori.learn.containers.image_store import PLACEHOLDER_CONTENT, Place, full_name, short_name
from kajitori.learn.containers.images import built_in_images
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.processes import execute
from kajitori.learn.shell.session import HOME
from kajitori.learn.shell.utilities import options
from kajitori.learn.traffic.routing import HOST_ADDRESS


def _words(call: Call, usage: str) -> list[str]:
    command, *names = usage.split()
    if len(words := options(f"docker {command}", "", call.arguments).words) != len(names):
        raise Failure(f"Usage: docker {usage}")
    return words


def _local(host: Host, call: Call, word: str) -> tuple[str, str]:
    """The name and the content, for a name or the start of an ID."""
    names = host.images.names[place_of(call)]
    for name in (word, *(name for name, image_id in names.items() if word[3:] and image_id.startswith(word))):
        if content := host.images.content(place_of(call), name):
            return name, content
    raise Failure(f"Error response from daemon: No such image: {word}")


def _format_image(template: str, repository: str, tag: str, image_id: str) -> str:
    line = template.replace("{{.Repository}}", repository).replace("{{.Tag}}", tag).replace("{{.ID}}", image_id)
    if "{{" in line or template.startswith(("table", "json")):
        raise Failure(Message("docker images: --format takes only {{.Repository}}, {{.Tag}} and {{.ID}} here"), 2)
    return line.replace("\\t", "\t")


async def _list_images(host: Host, call: Call) -> int:
    flags, rows = (
        options("docker images", "q,quiet a,all format=", call.arguments, 1),
        [("REPOSITORY", "TAG", "IMAGE ID")],
    )
    for name, image_id in reversed(host.images.names[place_of(call)].items()):
        repository, _, tag = short_name(name).rpartition(":")
        if flags.words in ([], [repository], [short_name(name)]):
            rows.append((repository, tag, image_id[:12]))
    template = flags.text("format", "{{.ID}}" if "quiet" in flags else "table")
    lines = aligned(rows) if template == "table" else [_format_image(template, *row) for row in rows[1:]]
    call.out("".join(f"{line}\n" for line in lines))
    if place_of(call) is Place.NODES and "quiet" not in flags:
        call.err(f"[{host.shared.notices.text('gap', 'the images that the nodes have pulled, in this list')}]\n")
    return 0


async def _tag(host: Host, call: Call) -> int:
    source, target = _words(call, "tag SOURCE TARGET")
    host.images.put(place_of(call), target, _local(host, call, source)[1])
    return 0


async def _pull(host: Host, call: Call) -> int:
    [name] = _words(call, "pull NAME")
    if not (content := host.images.pullable(name)):
        raise Failure(host.shared.notices.text("image", name))
    host.images.put(place_of(call), name, content)
    call.out(f"{full_name(name)}\n")
    return 0


async def _push(host: Host, call: Call) -> int:
    name, content = _local(host, call, *_words(call, "push NAME"))
    call.out(f"{name}: digest: sha256:{host.images.put(Place.REGISTRY, name, content)}\n")
    return await _explain_registry(host, call)


async def _explain_registry(_host: Host, call: Call) -> int:
    note = Message("[The registry is simulated in this tab, and needs no login. Only this cluster can pull from it.]\n")
    call.err(call.context.translate(note))
    return 0


async def _remove_images(host: Host, call: Call) -> int:
    for word in options("docker rmi", "f,force", call.arguments).words:
        host.images.remove(place_of(call), name := _local(host, call, word)[0])
        call.out(f"Untagged: {short_name(full_name(name))}\n")
    return 0


_COMMANDS: dict[str, Callable[[Host, Call], Awaitable[int]]] = {
    "build": build,
    "images": _list_images,
    "tag": _tag,
    "pull": _pull,
    "push": _push,
    "login": _explain_registry,
    "logout": _explain_registry,
    "rmi": _remove_images,
    "run": run.run,
    "exec": run.execute,
    "logs": run.print_logs,
    "ps": run.list_containers,
    "stop": run.stop,
    "kill": partial(run.stop, grace_s=0),
    "rm": run.remove,
}
_GROUPS = {
    "image": {"ls": "images", "list": "images", "rm": "rmi"},
    "container": {"ls": "ps", "list": "ps"},
    "buildx": {},
}


async def docker(host: Host, call: Call) -> int:
    name, *arguments = call.arguments or ["help"]
    if name in _GROUPS and arguments:
        name, arguments = _GROUPS[name].get(arguments[0], arguments[0]), arguments[1:]
    if name in _COMMANDS:
        return await _COMMANDS[name](host, replace(call, arguments=arguments))
    usage = call.context.translate(Message("This docker is simulated. Its commands: "))
    if name not in ("help", "--help", "info", "version", "--version", "-v"):
        problem = call.context.translate(Message(t"`docker {name}` is not available here. "))
        raise Failure(problem + usage + ", ".join(_COMMANDS), 2)
    call.out(usage + ", ".join(_COMMANDS) + "\n")
    return 0


async def placeholder(host: Host, call: Call) -> int:
    if not (flags := options("placeholder", "delete", call.arguments)).words:
        raise Failure("Usage: placeholder [--delete] IMAGE...", 2)
    for name in flags.words:
        held = {host.images.pullable(name), *(host.images.content(place, name) for place in Place)}
        real = [image for each in held if (image := host.images.open(each, name)) and not image.is_placeholder]
        # A built image may lack a package that it needs, so a placeholder can replace it.
        if host.shared.registry.find(name) or (real and "delete" in flags):
            raise Failure(Message(t"placeholder: the playground has the image {name} itself"))
        for place in Place:
            if "delete" in flags:
                host.images.remove(place, name)
            else:
                host.images.put(place, name, PLACEHOLDER_CONTENT)
        note = Message(t"{name} is now a placeholder: it responds to requests, but the real program does not run.\n")
        call.out(call.context.translate(note) * ("delete" not in flags))
    return 0


async def run_on_host(host: Host, call: Call) -> int:
    """With the terminal's home directory and localhost."""
    image = next(each for each in built_in_images() if call.name in each.programs)
    files = host.new_files(root_of(image))
    files.mounts |= {path: call.machine.files.locate(path) for path in (HOME, "/tmp")}  # noqa: S108
    machine = host.new_machine(image, files, call.machine.hostname, HOST_ADDRESS, call.err)
    machine.network.listeners = host.shared.fabric.forwarded
    try:
        return await execute(replace(call, machine=machine), call.process.command)
    finally:
        await machine.halt()
