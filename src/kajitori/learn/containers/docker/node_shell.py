"""`minikube ssh` and `docker exec` on a node: Debian's programs, with the files that hostPath volumes see."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.api.objects.components import is_component_pod
from kajitori.api.objects.pods import node_name
from kajitori.apiserver.streams.kubelets import node_host
from kajitori.kit.tables import aligned
from kajitori.kit.translations import Message
from kajitori.kubelet.pods.state import reported_containers
from kajitori.learn.containers.bases import root_of
from kajitori.learn.containers.docker.host import Host
from kajitori.learn.containers.image_store import Place, full_name
from kajitori.learn.shell.call import Call, Failure, Program
from kajitori.learn.shell.filesystem import FileSystem, Mount
from kajitori.learn.shell.processes import PATH, execute, new_root

_OF_IMAGE = ("bin", "usr", "etc/passwd", "etc/group", "etc/os-release")


async def _crictl(host: Host, call: Call) -> int:
    pods = (each for each in host.shared.fabric.objects.cached_list(POD) if not is_component_pod(each))
    own = (pod for pod in pods if node_name(pod) == call.machine.hostname)
    running = [(pod, each) for pod in own for each in reported_containers(pod) if "running" in each.get("state", ())]
    rows: list[tuple[str, ...]]
    match call.arguments:
        case ["images" | "image" | "img"] | ["images" | "image", "ls"]:
            names = {*host.images.names[Place.NODES], *(full_name(each["image"]) for _, each in running)}
            rows = [("IMAGE", "TAG"), *(name.rpartition(":")[::2] for name in sorted(names))]
        case ["ps"]:
            rows = [("IMAGE", "STATE", "NAME", "POD", "NAMESPACE")]
            rows += [(each["image"], "Running", each["name"], name_of(pod), namespace_of(pod)) for pod, each in running]
        case _:
            raise Failure(Message("crictl: only `images` and `ps` are available here, without flags"), 2)
    call.out("".join(f"{line}\n" for line in aligned(rows)))
    call.machine.report_gap(Message("crictl: IDs, sizes, components, and pulled images that are not in use"))
    return 0


async def run_on_node(host: Host, call: Call, node: Object, command: Sequence[str]) -> int:
    name = name_of(node)
    note = Message(t"[This is {name}; each node has its own files. It has no files of the kubelet, and no docker.]\n")
    call.err(call.context.translate(note))
    image = host.find(call, "kajitori.dev/node")[1]
    files, root = host.new_files(host.shared.disks.of_node(name, node)), root_of(image)
    files.mounts |= {f"/{path}": Mount(root, path) for path in _OF_IMAGE} | host.shared.disks.shared_folders
    machine = host.new_machine(image, files, name, node_host(node), call.err)
    machine.programs = {**machine.programs, "crictl": Program(partial(_crictl, host))}
    FileSystem({"/": Mount(new_root(["crictl"]))}, files.now).copy("/bin/crictl", "/bin/crictl", files)
    machine.network.is_node = True
    try:
        return await execute(replace(call, machine=machine, env={"PATH": PATH, "HOME": "/root"}, cwd="/"), command)
    finally:
        await machine.halt()
