"""Copies an image from another node that has loaded it, so that `kajitori image load` on one machine is enough.

A node gets the image that it asked for and no other, whatever the archive has (`archives.py`).
"""

import asyncio
import contextlib
import logging
import socket
import ssl
import subprocess
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from threading import Timer
from typing import IO, NamedTuple
from urllib.parse import urlencode

from kajitori.api.meta import Object, annotations_of, condition_is, labels_of, name_of, status_of
from kajitori.api.objects.machines import MACHINE_IP, internal_ips
from kajitori.api.well_known import LABEL_ROLE_CONTROL_PLANE
from kajitori.client.credentials import tls_context
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.kit.clock import Clock
from kajitori.kit.durability import syncing_file_system
from kajitori.kubelet.images.archives import pass_on
from kajitori.kubelet.images.loaded import LIMIT_S
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig
from kajitori.kubelet.runtime.ctr import ctr_command, own_platform

logger = logging.getLogger(__name__)

ASKED_MAX = 3
"""The number of nodes that are asked for one image."""
COPIES_AT_ONCE = 2
SILENCE_S = 20.0
"""The longest time without a response or a further piece."""
AVOIDED_S = 600.0
"""How long a node is not asked again that broke off or was too slow, as each pod with a new image waits for it."""
_PORT = 10250


class Peer(NamedTuple):
    name: str
    address: str
    port: int


def peers(nodes: Iterable[Object], own_name: str, image: str) -> list[Peer]:
    """The nodes that most probably have an image: those that say so, then servers, where people load images."""

    def order(node: Object) -> tuple[bool, bool, str]:
        listed = status_of(node).get("images") or ()
        return (
            not any(image in (each.get("names") or ()) for each in listed),
            LABEL_ROLE_CONTROL_PLANE not in labels_of(node),
            name_of(node),
        )

    able = (node for node in nodes if MACHINE_IP in annotations_of(node) and condition_is(node, "Ready"))
    found = (_peer_of(node) for node in sorted(able, key=order) if name_of(node) != own_name)
    return [peer for peer in found if peer.address][:ASKED_MAX]


def _peer_of(node: Object) -> Peer:
    status = status_of(node)
    endpoint = (status.get("daemonEndpoints") or {}).get("kubeletEndpoint") or {}
    return Peer(name_of(node), next(iter(internal_ips(node)), ""), endpoint.get("Port") or _PORT)


class PeerImages:
    """`access` reads this node's credentials, which are renewed now and then; `nodes` are all Nodes."""

    def __init__(
        self,
        own_name: str,
        nodes: Callable[[], Iterable[Object]],
        access: Callable[[], ClusterAccess],
        containerd: ContainerdConfig,
        clock: Clock,
    ) -> None:
        self._own_name = own_name
        self._nodes = nodes
        self._access = access
        self._containerd = containerd
        self._clock = clock
        self._threads = ThreadPoolExecutor(COPIES_AT_ONCE, "image-copy")
        self._avoided: dict[str, float] = {}
        """Nodes that are not asked, and until when."""

    async def copy(self, image: str, from_any: bool) -> bool:
        """Whether another node had the image; it is in this node's containerd then. Only servers are asked, unless it
        may come `from_any` node."""
        loop, now_s = asyncio.get_running_loop(), self._clock.monotonic()
        self._avoided = {name: until_s for name, until_s in self._avoided.items() if until_s > now_s}
        able = [
            node
            for node in self._nodes()
            if name_of(node) not in self._avoided and (from_any or LABEL_ROLE_CONTROL_PLANE in labels_of(node))
        ]
        import http.client

        for peer in peers(able, self._own_name, image):
            try:
                if await loop.run_in_executor(self._threads, self._copy, peer, image):
                    logger.info("copied %s from %s", image, peer.name)
                    return True
            except (OSError, ValueError, http.client.HTTPException, subprocess.SubprocessError) as error:
                logger.info("%s could not be copied from %s: %s", image, peer.name, error)
                self._avoided[peer.name] = self._clock.monotonic() + AVOIDED_S
        return False

    def _copy(self, peer: Peer, image: str) -> bool:
        import http.client

        context: ssl.SSLContext = tls_context(self._access())
        connection = http.client.HTTPSConnection(peer.address, peer.port, timeout=SILENCE_S, context=context)
        connection.connect()
        end = Timer(LIMIT_S, _cut, (connection.sock,))
        end.daemon = True
        end.start()
        try:
            connection.request("GET", f"/loadedImages?{urlencode({'name': image})}")
            response = connection.getresponse()
            if response.status != http.client.OK:
                return False
            with syncing_file_system(self._containerd.root):
                self._import(response, image)
            return True
        finally:
            end.cancel()
            connection.close()

    def _import(self, archive: IO[bytes], image: str) -> None:
        """An archive that breaks off is not imported: `ctr` ends before it has seen the end."""
        command = ctr_command(self._containerd.socket, ("images", "import", own_platform(), "-"))
        with subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE
        ) as taking:
            assert taking.stdin is not None and taking.stderr is not None
            try:
                pass_on(archive, image, taking.stdin)
                taking.stdin.close()
            except BaseException:
                taking.kill()
                raise
            said = taking.stderr.read().decode(errors="replace").strip()
        if taking.returncode:
            raise OSError(said or f"ctr exited with code {taking.returncode}")


def _cut(connection: socket.socket) -> None:
    """Ends the wait of another thread for this connection."""
    with contextlib.suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)
