"""Carries the cluster's keys and settings to a machine that becomes a server.

As with kubeadm's `upload-certs`, they are a Secret that is sealed with a key of its own, which only the join command
has. The Secret, and the right to read it, belong to the join command's bootstrap token and are deleted together with
it.
"""

import base64
import dataclasses
import os
import zlib
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import PurePosixPath
from typing import Any

import orjson
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from kajitori.api.errors import Forbidden, NotFound
from kajitori.api.kinds.core import SECRET
from kajitori.api.kinds.rbac import ROLE, ROLE_BINDING
from kajitori.api.meta import Object, name_of, uid_of
from kajitori.apiserver.authn.pki_files import write_secret
from kajitori.apiserver.authn.rotation import SHARED_FILES
from kajitori.client.interface import Client
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.options import Scope, in_scope
from kajitori.cluster.datadir.record import ETCD, ClusterRecord
from kajitori.cluster.etcd.member import CLIENT_PORT, known_members, member_address
from kajitori.kit.addresses import with_port
from kajitori.kit.errors import CommandError

NAMESPACE = "kube-system"
VALID_S = 7200.0
"""The life of the join command's token, and so of the sealed keys."""
KEY_BYTES, NONCE_BYTES = 32, 12
SEALED_BYTES_MAX = 1 << 20
_FIELD = "keys"
_SHARED = (*in_scope(Scope.SHARED), "administrators")
"""Fields of the record that are the same on every server."""
_IGNORABLE = {"accept_common_name": True}
"""Those of them that the previous release reads from a section of their own, each with its value when absent."""


@dataclass(frozen=True, slots=True)
class ServerKeys:
    """Everything that one server has to know from another. `files` maps paths in the data directory to contents."""

    files: Mapping[str, bytes]
    settings: Mapping[str, Any]
    members: tuple[str, ...]
    """Client addresses of the embedded etcd's members."""
    ignorable: Mapping[str, Any] = dataclasses.field(default_factory=dict)
    """Further settings. They travel separately, because a server rejects a setting that it does not know."""


def collect(layout: Layout, record: ClusterRecord) -> ServerKeys:
    """This server's keys. Raises CommandError."""
    if not record.store.startswith(ETCD):
        raise CommandError(
            f"this cluster keeps its objects in {record.store}, which supports only one server: migrate them with "
            "`kajitori down` and `kajitori up --store etcd`, then run this again"
        )
    names = [f"pki/{name}" for name in SHARED_FILES if (layout.pki / name).exists()]
    if layout.settings.is_dir():
        names += [f"{layout.settings.name}/{path.name}" for path in layout.settings.iterdir() if path.is_file()]
    fields = dataclasses.asdict(record)
    members = (with_port(member_address(record), CLIENT_PORT), *known_members(layout)[1:])
    files = {name: (layout.root / name).read_bytes() for name in names}
    settings = {name: fields[name] for name in _SHARED}
    ignorable = {name: settings.pop(name) for name in _IGNORABLE}
    return ServerKeys(files, settings, members if record.runs_etcd else (), ignorable)


@dataclass(frozen=True, slots=True)
class Sealed:
    """The encrypted server keys, with the key that decrypts them."""

    key: str
    content: bytes


def seal(keys: ServerKeys) -> Sealed:
    """Raises CommandError."""
    files = {name: base64.b64encode(content).decode() for name, content in keys.files.items()}
    settings = {"settings": dict(keys.settings), "ignorable": dict(keys.ignorable)}
    text = orjson.dumps({"files": files, "members": keys.members, **settings})
    key, nonce = os.urandom(KEY_BYTES), os.urandom(NONCE_BYTES)
    sealed = nonce + AESGCM(key).encrypt(nonce, zlib.compress(text), None)
    if len(sealed) > SEALED_BYTES_MAX:
        raise CommandError(
            "the files in `settings` in the data directory exceed 1 MiB in total: delete the unused ones"
        )
    return Sealed(key.hex(), sealed)


def unseal(key: str, sealed: bytes) -> ServerKeys:
    """Raises CommandError."""
    try:
        text = AESGCM(bytes.fromhex(key)).decrypt(sealed[:NONCE_BYTES], sealed[NONCE_BYTES:], None)
    except (ValueError, InvalidTag) as error:
        raise CommandError("--key does not match the token: copy the whole join command") from error
    found = orjson.loads(zlib.decompress(text))
    files = {name: base64.b64decode(content) for name, content in found["files"].items()}
    return ServerKeys(files, found["settings"], tuple(found["members"]), found.get("ignorable", {}))


async def offer(client: Client, new_token: Object, sealed: bytes) -> None:
    """Create a bootstrap token from its Secret, and let its owner read the sealed keys."""
    token = await client.create(SECRET, new_token)
    token_id = name_of(token).rpartition("-")[2]
    name = _secret_name(token_id)
    owner = {"apiVersion": "v1", "kind": "Secret", "name": name_of(token), "uid": uid_of(token)}
    metadata = {"name": name, "namespace": NAMESPACE, "ownerReferences": [owner]}
    await client.create(SECRET, {"metadata": metadata, "data": {_FIELD: base64.b64encode(sealed).decode()}})
    rule = {"apiGroups": [""], "resources": ["secrets"], "resourceNames": [name], "verbs": ["get"]}
    await client.create(ROLE, {"metadata": metadata, "rules": [rule]})
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": name}
    user = {"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": f"system:bootstrap:{token_id}"}
    await client.create(ROLE_BINDING, {"metadata": metadata, "roleRef": role, "subjects": [user]})


async def fetch(client: Client, token: str, key: str) -> ServerKeys:
    """`client` has the bootstrap token. Raises CommandError, StatusError, Disconnected."""
    try:
        found = await client.get(SECRET, _secret_name(token.partition(".")[0]), NAMESPACE)
    except (Forbidden, NotFound) as error:
        raise CommandError(
            "this token is not for servers, or has expired: run `kajitori token create --control-plane` on a server"
        ) from error
    return unseal(key, base64.b64decode(found["data"][_FIELD]))


def install(layout: Layout, record: ClusterRecord, keys: ServerKeys) -> ClusterRecord:
    """Write the cluster's keys and settings. Returns the record as that of a server. Raises CommandError, OSError."""
    for name, content in keys.files.items():
        path = PurePosixPath(name)
        if path.parts[0] not in ("pki", layout.settings.name) or ".." in path.parts:
            raise CommandError(f"the server sent the unexpected file {name}, which is neither a key nor a setting")
        target = layout.root / path
        target.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_secret(target, content, mode=0o644 if target.suffix in (".crt", ".pub") else 0o600)
    shared: dict[str, Any] = {
        name: tuple(value) if isinstance(value, list) else value for name, value in keys.settings.items()
    }
    shared.setdefault("virtual_ip", "")  # the previous release omits an empty one
    shared |= {name: keys.ignorable.get(name, absent) for name, absent in _IGNORABLE.items()}
    return replace(record, **shared, control_plane=True)


def _secret_name(token_id: str) -> str:
    return f"server-keys-{token_id}"
