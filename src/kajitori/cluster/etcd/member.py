"""This server's etcd member: its name, its addresses, and the addresses of the others."""

import json
import secrets
import shutil
from collections.abc import Sequence
from urllib.parse import urlencode

from kajitori.client.servers import host_and_port, is_address
from kajitori.cluster.datadir.etcd_members import other_members
from kajitori.cluster.datadir.known_servers import read_servers
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.node_ip import address_in_use
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.addresses import with_port
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file

CLIENT_PORT, PEER_PORT, METRICS_PORT = 2379, 2380, 2381
LOOPBACK = "127.0.0.1"
KEEPALIVE_S = 2
"""How soon a client checks whether an unresponsive member is alive."""


def program() -> str:
    """The path of etcd. Raises CommandError."""
    if found := shutil.which("etcd"):
        return found
    raise CommandError("etcd is not installed, and `--store etcd` needs it: apt-get install etcd-server")


def member_name(record: ClusterRecord) -> str:
    """The member has the name of its server's first node."""
    return record.joined_as or "node-1"


def member_address(record: ClusterRecord) -> str:
    """The address by which other servers reach this one's member; a control plane without nodes has only itself."""
    return address_in_use(record) or LOOPBACK


def peer_url(address: str) -> str:
    return f"https://{with_port(address, PEER_PORT)}"


def write_initial_cluster(layout: Layout, members: dict[str, str], *, joins: bool) -> None:
    """Let a member begin without data. `members` maps names to peer URLs, its own among them.

    Each new cluster has a token of its own: members of one that was there before, such as the one that a backup was
    taken of, would otherwise take this one for theirs, and replace its data.
    """
    layout.etcd.root.mkdir(mode=0o700, exist_ok=True)
    found = {"members": members, "joins": joins, "token": secrets.token_hex(8)}
    replace_file(layout.etcd.birth, json.dumps(found).encode(), durable=True)


def remember_members(layout: Layout, others: Sequence[str]) -> None:
    """Keep the client addresses of the other servers' members for the next start."""
    replace_file(layout.etcd.members, json.dumps(others).encode())


def known_members(layout: Layout) -> tuple[str, ...]:
    """Client addresses of the members, this server's own first."""
    own = f"{LOOPBACK}:{CLIENT_PORT}"
    return own, *(member for member in other_members(layout) if member != own)


def other_servers(layout: Layout, record: ClusterRecord) -> list[str]:
    """HOST:PORT of the API servers and etcd members that this machine knows on other machines."""
    own = (record.address, record.virtual_ip, LOOPBACK)
    known = (*read_servers(layout.servers), *known_members(layout))
    return [server for server in known if is_address(server) and host_and_port(server)[0] not in own]


def store_url(layout: Layout) -> str:
    """The address by which this server's processes reach the store."""
    stem = layout.pki / "apiserver-etcd-client"
    files = {"ca": layout.pki / "etcd" / "ca.crt", "cert": f"{stem}.crt", "key": f"{stem}.key"}
    return f"etcd://{','.join(known_members(layout))}?{urlencode({**files, 'keepalive': KEEPALIVE_S})}"
