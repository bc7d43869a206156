"""Finds the pods and the other machines that still use an image which is replaced or removed."""

from collections.abc import Collection, Iterable, Iterator

from kajitori.api.kinds.core import NODE, POD
from kajitori.api.meta import Object, is_deleting, name_of, namespace_of, status_of
from kajitori.api.objects.pods import is_terminal, node_name
from kajitori.client.interface import Client
from kajitori.cluster.credentials.administrator import ask
from kajitori.cluster.datadir.layout import Layout
from kajitori.images.oci import canonical_name
from kajitori.kit.lists import list_first

NAMED_MAX = 10


def pods_and_nodes(layout: Layout) -> tuple[list[Object], list[Object]]:
    """Raises CommandError, also on a worker, which has no administrator's kubeconfig."""

    async def both(client: Client) -> tuple[list[Object], list[Object]]:
        return list((await client.list(POD)).items), list((await client.list(NODE)).items)

    return ask(layout, both)


def pods_using(pods: Iterable[Object], image: str, nodes: Collection[str]) -> list[str]:
    """The active pods on these nodes whose spec names the image."""
    return [
        _name(pod)
        for pod in pods
        if node_name(pod) in nodes and _is_active(pod) and (any(_containers(pod, image)) or _mounts(pod, image))
    ]


def pods_with_old_image(pods: Iterable[Object], image: str, new_ids: Collection[str]) -> list[str]:
    """The pods with a running container that was started from another image with this name."""

    def is_old(pod: Object) -> bool:
        status, names = status_of(pod), set(_containers(pod, image))
        return any(
            each["name"] in names
            and "running" in (each.get("state") or {})
            and each.get("imageID", "").rpartition("@")[2] not in new_ids
            for each in (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ()))
        )

    return [_name(pod) for pod in pods if _is_active(pod) and is_old(pod)]


def nodes_having(nodes: Iterable[Object], image: str) -> list[str]:
    return [
        name_of(node)
        for node in nodes
        if any(image in (each.get("names") or ()) for each in status_of(node).get("images") or ())
    ]


def listed(names: list[str]) -> str:
    return list_first(sorted(names), NAMED_MAX)


def _containers(pod: Object, image: str) -> Iterator[str]:
    for container in (*pod["spec"].get("initContainers", ()), *pod["spec"].get("containers", ())):
        if canonical_name(container.get("image", "")) == image:
            yield container["name"]


def _mounts(pod: Object, image: str) -> bool:
    sources = (volume.get("image") or {} for volume in pod["spec"].get("volumes", ()))
    return any(canonical_name(source["reference"]) == image for source in sources if source.get("reference"))


def _is_active(pod: Object) -> bool:
    return not is_terminal(pod) and not is_deleting(pod)


def _name(pod: Object) -> str:
    return f"{namespace_of(pod)}/{name_of(pod)}"
