"""The commands of kind that tutorials use. Every cluster that they name is the playground's."""

from kajitori.api.kinds.core import NODE
from kajitori.api.meta import name_of
from kajitori.api.yaml_documents import YamlError, load_yaml, yaml_problem
from kajitori.kit.translations import Message
from kajitori.learn.containers.docker.host import Host
from kajitori.learn.containers.image_store import Place
from kajitori.learn.shell.call import Call, Failure
from kajitori.learn.shell.kubectl.kubeconfig import drop_alias, load_config, use_alias
from kajitori.learn.shell.utilities import options

_NOT_KIND = Message(
    "This is not kind. The cluster already runs with three nodes. Only the name and extraPortMappings are applied.\n"
)


async def run(host: Host, call: Call) -> int:
    match call.arguments:
        case ["load", "docker-image", *arguments] if names := options("kind", "n,name=", arguments).words:
            load_images(host, call, names)
        case ["create", "cluster", *arguments]:
            await _create_cluster(host, call, arguments)
        case ["get", "clusters"]:
            list_clusters(call)
        case ["delete", "cluster", *arguments]:
            drop_alias(call, f"kind-{options('kind', 'n,name=', arguments, 0).text('name', 'kind')}")
        case ["export", "kubeconfig", *arguments]:
            use_alias(call, f"kind-{options('kind', 'n,name=', arguments, 0).text('name', 'kind')}")
        case ["get", "nodes", *_]:
            call.out("".join(f"{name_of(each)}\n" for each in (await call.context.client.list(NODE)).items))
        case ["version" | "--version"]:
            call.err(call.context.translate(Message("This kind is simulated.\n")))
        case _:
            known = "`create cluster`, `delete cluster`, `get clusters`, `get nodes`, `load docker-image NAME`"
            problem = Message(t"kind: only {known} are available here; Reset deletes the cluster")
            if list(call.arguments) not in ([], ["help"], ["--help"], ["-h"]):
                raise Failure(call.context.translate(problem), 2)
            call.out(call.context.translate(problem) + "\n")
    return 0


async def _read_config(call: Call, path: str) -> tuple[str, dict[int, int]]:
    """The cluster's name, and the ports of the nodes by those on localhost."""
    try:
        config = load_yaml(await call.read(path))
        mappings = [each for node in config.get("nodes") or () for each in node.get("extraPortMappings") or ()]
        usable = (each for each in mappings if each.get("hostPort") and each.get("protocol", "TCP").upper() == "TCP")
        return str(config.get("name") or ""), {int(each["hostPort"]): int(each["containerPort"]) for each in usable}
    except YamlError as error:
        raise Failure(f"kind: {path}: invalid YAML: {yaml_problem(error)}") from None
    except AttributeError, KeyError, OverflowError, TypeError, ValueError:
        shape = "nodes: [{extraPortMappings: [{containerPort: 30080, hostPort: 8080}]}]"
        raise Failure(
            Message(t"kind: {path} is not a cluster configuration: it should have the form `{shape}`")
        ) from None


async def _create_cluster(host: Host, call: Call, arguments: list[str]) -> None:
    flags = options("kind", "n,name= config= image= wait= kubeconfig= retain q,quiet v,verbosity=", arguments, 0)
    name, ports = await _read_config(call, flags.text("config")) if "config" in flags else ("", {})
    call.err(call.context.translate(_NOT_KIND))
    use_alias(call, f"kind-{flags.text('name') or name or 'kind'}")
    map_ports(host, call, ports)


def load_images(host: Host, call: Call, names: list[str]) -> None:
    for name in names:
        image_id = host.images.put(Place.NODES, name, host.find(call, name)[0])
        call.err(f'Image: "{name}" with ID "sha256:{image_id[:12]}" loaded into all nodes\n')


def list_clusters(call: Call) -> None:
    prefix = f"{call.name}-"
    contexts = sorted(each for each in load_config(call.context)["contexts"] if each.startswith(prefix))
    call.out("".join(f"{each.removeprefix(prefix)}\n" for each in contexts))
    call.err(f"No {call.name} clusters found.\n" * (not contexts))


def map_ports(host: Host, call: Call, ports: dict[int, int]) -> None:
    host.shared.fabric.node_ports = ports
    for outer, inner in ports.items():
        if outer != inner:
            note = Message(t"[Until a reload, localhost:{outer} leads to port {inner} of the nodes.]\n")
            call.err(call.context.translate(note))
