"""The commands of k3d that tutorials use. Every cluster that they name is the playground's."""

import re

from kajitori.kit.translations import Message
from kajitori.learn.containers.docker.host import Host
from kajitori.learn.containers.docker.kind import list_clusters, load_images, map_ports
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.kubectl.kubeconfig import drop_alias, use_alias
from kajitori.learn.shell.utilities import options

_NOT_K3D = Message(
    "This is not k3d. Only the name and --port are applied, and the Ingress controller is not Traefik.\n"
)
_CREATE = "p,port= a,agents# s,servers# i,image= api-port= k3s-arg= wait"


def _context_name(words: list[str]) -> str:
    return f"k3d-{words[0] if words else 'k3s-default'}"


def _parse_port(mapping: str) -> tuple[int, int]:
    if not (found := re.fullmatch(r"([0-9]{1,5}):([0-9]{1,5})(/tcp)?(@.+)?", mapping)):
        raise Failure(
            Message(t"k3d: --port {mapping} is not available here: use HOST_PORT:NODE_PORT@loadbalancer"),
            2,
        )
    return int(found[1]), int(found[2])


async def run(host: Host, call: Call) -> int:
    match call.arguments:
        case ["cluster", "create", *arguments]:
            flags = options("k3d", _CREATE, arguments, 1)
            ports = dict(map(_parse_port, flags.every("port")))
            call.err(call.context.translate(_NOT_K3D))
            use_alias(call, _context_name(flags.words))
            map_ports(host, call, ports)
        case ["cluster", "delete", *arguments]:
            drop_alias(call, _context_name(options("k3d", "", arguments, 1).words))
        case ["cluster", "list"]:
            list_clusters(call)
        case ["image", "import", *arguments] if names := options("k3d", "c,cluster=", arguments).words:
            load_images(host, call, names)
        case _:
            known = "`cluster create`, `cluster list`, `cluster delete`, `image import NAME`"
            raise Failure(call.context.translate(Message(t"k3d: only {known} are available here")), 2)
    return 0
