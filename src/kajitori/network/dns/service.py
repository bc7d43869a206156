"""The Service kube-system/kube-dns, for which each node writes one EndpointSlice per IP family."""

import asyncio
import logging

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds.discovery import ENDPOINT_SLICE
from kajitori.api.meta import Object, ObjectKey, key_of, name_of, uid_of
from kajitori.api.well_known import DNS_MANAGER, LABEL_SERVICE_NAME, LABEL_SLICE_MANAGED_BY
from kajitori.client.informer import Informer
from kajitori.client.interface import Client, Disconnected, PatchType, WatchEventType
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.network.family import family_of
from kajitori.network.layout import DNS_PORT

logger = logging.getLogger(__name__)

NAMESPACE = "kube-system"
NAME = "kube-dns"
METRICS_PORT = 9153
RETRY = Backoff(initial_s=1.0, max_s=30.0)


def slice_name(node_name: str, node_ip: str) -> str:
    """No node's name makes one of these names from the other."""
    return f"{NAME}6-{node_name}" if ":" in node_ip else f"{NAME}-{node_name}"


def dns_slice(node: Object, node_ip: str, port: int = 53) -> Object:
    """The node's own slice; its hint keeps the queries of the node's pods on the node."""
    node_name = name_of(node)
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {
            "name": slice_name(node_name, node_ip),
            "namespace": NAMESPACE,
            "labels": {
                "k8s-app": "kube-dns",
                LABEL_SERVICE_NAME: NAME,
                LABEL_SLICE_MANAGED_BY: DNS_MANAGER,
            },
            "ownerReferences": [{"apiVersion": "v1", "kind": "Node", "name": node_name, "uid": uid_of(node)}],
        },
        "addressType": family_of(node_ip).name,
        "ports": [
            {"name": "dns", "protocol": "UDP", "port": port},
            {"name": "dns-tcp", "protocol": "TCP", "port": port},
            {"name": "metrics", "protocol": "TCP", "port": METRICS_PORT},
        ],
        "endpoints": [
            {
                "addresses": [node_ip],
                "conditions": {"ready": True, "serving": True, "terminating": False},
                "nodeName": node_name,
                "hints": {"forNodes": [{"name": node_name}]},
            }
        ],
    }


def announced_server(slices: Informer, node_name: str, node_ip: str) -> tuple[str, int]:
    """The address and port of a node's DNS server; the usual port until the node has announced one."""
    ports = (slices.get(ObjectKey(NAMESPACE, slice_name(node_name, node_ip))) or {}).get("ports") or ()
    return node_ip, next((each["port"] for each in ports if each.get("name") == "dns" and each.get("port")), DNS_PORT)


class Announcer:
    """Announces this node's DNS server, and again when its Node is replaced, because its slices are deleted with
    the Node.

    `client` has the identity system:kajitori:dns. The Service itself is made by the bootstrap.
    """

    def __init__(
        self, client: Client, nodes: Informer, clock: Clock, node_name: str, node_ips: tuple[str, ...]
    ) -> None:
        self._client = client
        self._nodes = nodes
        self._clock = clock
        self._key = ObjectKey("", node_name)
        self._node_ips = node_ips
        self._port = 53
        self._changed = asyncio.Event()
        self.announced = asyncio.Event()

    async def run(self, port: int = 53) -> None:
        """Runs until cancelled. Start it once the server responds, with the port that it listens on."""
        self._port = port
        unsubscribe = self._nodes.subscribe(self._on_node)
        try:
            while True:
                await self._changed.wait()
                self._changed.clear()
                await self._announce()
        finally:
            unsubscribe()

    def _on_node(self, kind: WatchEventType, node: Object, _old: Object | None) -> None:
        if kind is WatchEventType.ADDED and key_of(node) == self._key:
            self._changed.set()

    async def _announce(self) -> None:
        failures = 0
        while node := self._nodes.get(self._key):
            try:
                for node_ip in self._node_ips:
                    await ensure_slice(self._client, node, node_ip, self._port)
                self.announced.set()
                return
            except (StatusError, Disconnected) as error:
                logger.warning("cannot publish the DNS endpoint of %s yet: %s", self._key.name, error)
                failures += 1
                await self._clock.sleep(RETRY.delay_s(failures))


async def ensure_slice(client: Client, node: Object, node_ip: str, port: int = 53) -> None:
    wanted = dns_slice(node, node_ip, port)
    name = wanted["metadata"]["name"]
    try:
        found = await client.get(ENDPOINT_SLICE, name, NAMESPACE)
    except NotFound:
        await client.create(ENDPOINT_SLICE, wanted)
        return
    is_owned = found["metadata"].get("ownerReferences") == wanted["metadata"]["ownerReferences"]
    if not is_owned or any(found.get(part) != wanted[part] for part in ("endpoints", "ports")):
        change = {part: wanted[part] for part in ("endpoints", "ports")}
        change["metadata"] = {part: wanted["metadata"][part] for part in ("labels", "ownerReferences")}
        await client.patch(ENDPOINT_SLICE, name, change, NAMESPACE, patch_type=PatchType.MERGE)
