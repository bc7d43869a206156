"""Sends changed CAs and token keys to the cluster's other servers, in a Secret that only servers can open.

It is sealed with a key that follows from that of etcd's CA, which every server has. While that CA is
replaced, some servers have the new key and some the old one: the Secret has a copy for each.
"""

import asyncio
import base64
import os
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import suppress
from pathlib import Path

import orjson
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds.core import SECRET
from kajitori.apiserver.authn.pki import Pair
from kajitori.apiserver.authn.pki_files import write_pair, write_secret
from kajitori.apiserver.authn.rotation import CAS, SHARED_FILES, STORE_CA, Rotation
from kajitori.apiserver.authn.token_keys import TokenKeys
from kajitori.client.http import DirectClient
from kajitori.client.interface import Client, Disconnected
from kajitori.client.kubeconfig import KubeconfigError, read_kubeconfig
from kajitori.client.transport import TransportSettings
from kajitori.cluster.certificates.ca_followers import FOLLOWED, annotate, fingerprints, wanted_of
from kajitori.cluster.certificates.rotation_lock import changing_cas
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.etcd.trust import until_trusted
from kajitori.kit.clock import SystemClock
from kajitori.kit.errors import CommandError

NAMESPACE, NAME = "kube-system", "kajitori-authorities"
_KEY_BYTES, _NONCE_BYTES = 32, 12
_FIELDS = ("sealed", "sealed-before")
_QUICK = TransportSettings(connections=1, timeout_s=10.0)
_TIMEOUT_S, _PAUSE_S = 10.0, 1.0


def _ciphers(pki: Path) -> Iterator[AESGCM]:
    """One for the present key, and one for the replaced key as long as there is one."""
    for name in (f"{STORE_CA}.key", f"{STORE_CA}-before.key"):
        if (pki / name).exists():
            derived = HKDF(hashes.SHA256(), _KEY_BYTES, salt=None, info=b"kajitori authorities")
            yield AESGCM(derived.derive((pki / name).read_bytes()))


def seal(pki: Path) -> list[bytes]:
    """The same files for each of the keys that another server may have."""
    present = {name: (pki / name).read_text() for name in SHARED_FILES if (pki / name).exists()}
    content, nonce = orjson.dumps(present), os.urandom(_NONCE_BYTES)
    return [nonce + cipher.encrypt(nonce, content, None) for cipher in _ciphers(pki)]


def _unseal(pki: Path, copies: Iterable[bytes]) -> dict[str, str]:
    ciphers = tuple(_ciphers(pki))
    for sealed in copies:
        for cipher in ciphers:
            with suppress(InvalidTag, ValueError):
                found: dict[str, str] = orjson.loads(cipher.decrypt(sealed[:_NONCE_BYTES], sealed[_NONCE_BYTES:], None))
                return found
    raise CommandError(
        f"the Secret {NAMESPACE}/{NAME} is not from a server of this cluster, or this server missed a CA rotation: "
        "remove it with `kajitori down --purge --force --keep-volumes`, then join it again"
    )


def install(pki: Path, copies: Iterable[bytes]) -> None:
    """Write the sealed files that differ from this server's. `ca.crt` is among the last, because this server counts as
    one that has followed as soon as it has that. Raises CommandError."""
    found = _unseal(pki, copies)
    new = {name: found[name].encode() for name in SHARED_FILES if name in found}
    cas = {name: Pair(new.pop(f"{name}.crt"), new.pop(f"{name}.key")) for name in reversed(CAS)}
    if new["sa.key"] != (pki / "sa.key").read_bytes():
        TokenKeys(pki).forget_next()
    for name, content in new.items():
        _write(pki / name, content)
    for name, pair in cas.items():
        if pair.key != (pki / f"{name}.key").read_bytes():
            # An interruption between certificate and key is repaired in the same way as during a local rotation.
            write_pair(pki / f"{name}-next", pair)
        _write(pki / f"{name}.crt", pair.certificate)
        Rotation(pki, name).complete()


def _write(path: Path, content: bytes) -> None:
    if not path.exists() or path.read_bytes() != content:
        write_secret(path, content, mode=0o600 if path.suffix == ".key" else 0o644)


async def publish(client: Client, pki: Path) -> None:
    """Offer this server's CAs to the others; without an etcd there are none. Raises StatusError,
    Disconnected."""
    if not (pki / f"{STORE_CA}.key").exists():
        return
    copies = [base64.b64encode(sealed).decode() for sealed in seal(pki)]
    data = dict(zip(_FIELDS, copies, strict=False))
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": NAME, "namespace": NAMESPACE}, "data": data}
    try:
        await client.patch(SECRET, NAME, {"data": {field: data.get(field) for field in _FIELDS}}, NAMESPACE)
    except NotFound:
        await client.create(SECRET, secret)


async def withdraw(client: Client) -> None:
    """All servers have the CAs: their keys stay out of the store and its backups. Raises StatusError,
    Disconnected."""
    with suppress(NotFound):
        await client.delete(SECRET, NAME, NAMESPACE)


def follow(layout: Layout, record: ClusterRecord, renew: Callable[[], None]) -> bool:
    """Take another server's CAs if it requests that, renew this machine's certificates, and then report to that server
    that this machine uses them. Returns whether that is all: while the API server does not respond, only the
    certificates are renewed. Raises CommandError."""
    with changing_cas(layout.pki):
        wanted = _asked(layout, lambda client: _take_over(client, layout, record))
        renew()
    if wanted:
        asyncio.run(until_trusted(layout, SystemClock()))
        return _asked(layout, lambda client: _report(client, layout, record)) is not None
    return wanted is not None


def _asked(layout: Layout, ask: Callable[[Client], Awaitable[bool]]) -> bool | None:
    """None if the API server does not respond in time; it may just be taking up other certificates."""
    clock = SystemClock()

    async def main() -> bool | None:
        until_s = clock.monotonic() + _TIMEOUT_S
        client = DirectClient(read_kubeconfig(layout.kubeconfig), clock, settings=_QUICK)
        try:
            while True:
                try:
                    return await ask(client)
                except StatusError, Disconnected:
                    if clock.monotonic() > until_s:
                        return None
                await clock.sleep(_PAUSE_S)
        finally:
            await client.close()

    try:
        return asyncio.run(main())
    except KubeconfigError:
        return None


async def _take_over(client: Client, layout: Layout, record: ClusterRecord) -> bool:
    """Whether a server wants one of our nodes to follow."""
    wanted = {await wanted_of(client, name) for name in record.node_names} - {""}
    if not wanted <= set(fingerprints(layout.pki)):
        data = (await client.get(SECRET, NAME, NAMESPACE))["data"]
        install(layout.pki, [base64.b64decode(data[field]) for field in _FIELDS if field in data])
    return bool(wanted)


async def _report(client: Client, layout: Layout, record: ClusterRecord) -> bool:
    own = fingerprints(layout.pki)
    for name in record.node_names:
        wanted = await wanted_of(client, name)
        await annotate(client, name, FOLLOWED, wanted if wanted in own else own[0])
    return True
