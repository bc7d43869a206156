"""Renews the certificates of a joined machine's node, which its cluster signs, and picks up changed CAs."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from cryptography import x509

from kajitori.api.errors import StatusError, Unauthorized
from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.apiserver.authn.pki import Pair, names_of
from kajitori.apiserver.authn.pki_files import read_pair
from kajitori.apiserver.bootstrap.joining import CAS, CLUSTER
from kajitori.client.http import DirectClient
from kajitori.client.interface import Client, Disconnected
from kajitori.client.kubeconfig import KubeconfigError, read_kubeconfig
from kajitori.cluster.certificates.ca_followers import FOLLOWED, annotate, fingerprint_of, wanted_of
from kajitori.cluster.certificates.inventory import is_from, node_renewal_s
from kajitori.cluster.certificates.machine_identity import Identity, write_identity
from kajitori.cluster.certificates.node_certificates import CLIENT, SERVING, Purpose, signed_pair
from kajitori.cluster.credentials.prepare import kubelet_serving
from kajitori.cluster.datadir.known_servers import read_servers
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError

TIMEOUT_S, POLL_INTERVAL_S, AGAIN_S = 30.0, 1.0, 3.0
"""The time in which all servers publish changed CAs and sign with them, and the pauses between two checks and
between two requests."""
_REJOIN = (
    "run `kajitori down` here and `kajitori node remove` with this node's name on a server, then the join command that "
    "`kajitori token create` prints there"
)


async def renew_node(layout: Layout, record: ClusterRecord, clock: Clock) -> None:
    """Raises CommandError."""
    present = _present(layout, record)
    _reject_ended(present.client, clock.now())
    try:
        client = DirectClient(read_kubeconfig(layout.identity(record.joined_as)), clock)
    except KubeconfigError as error:
        raise CommandError(str(error)) from error
    try:
        await renew_identity(client, layout, record, present, clock)
    except Unauthorized as error:
        raise CommandError(f"the cluster no longer accepts this node's certificate: {_REJOIN}") from error
    except (StatusError, Disconnected) as error:
        raise CommandError(f"cannot request new certificates: {error}") from error
    finally:
        await client.close()


async def renew_identity(
    client: Client, layout: Layout, record: ClusterRecord, present: Identity, clock: Clock
) -> None:
    """`client` acts as the node. Raises CommandError, StatusError, Disconnected."""
    node, names = record.joined_as, (record.joined_as, *record.node_addresses(record.joined_as))
    found = replace(present, ca=await _cas(client, node, clock) or present.ca)
    now_s, known = clock.now(), x509.load_pem_x509_certificates(found.ca + present.ca)
    earlier = [ca for ca in known if ca != known[0]]
    if is_due(present.client, earlier, now_s):
        found = replace(found, client=await _renewed(client, node, CLIENT, clock, earlier))
    if is_due(present.serving, earlier, now_s, names):
        found = replace(found, serving=await _renewed(client, node, SERVING, clock, earlier, names))
    if found != present:
        write_identity(layout, record, found)
    await annotate(client, node, FOLLOWED, fingerprint_of(found.ca))
    if await wanted_of(client, node) not in ("", fingerprint_of(found.ca)):
        raise CommandError("the CA rotation has not reached all servers: see `kajitori status` on them")


async def _renewed(
    client: Client,
    node: str,
    purpose: Purpose,
    clock: Clock,
    earlier: Sequence[x509.Certificate],
    names: Sequence[str] = (),
) -> Pair:
    """A certificate that no earlier CA signed. Any server may sign, and some follow a change of the CA
    later than this machine; with one of theirs it would soon be locked out. Raises CommandError."""
    until_s = clock.monotonic() + TIMEOUT_S
    while True:
        pair = await signed_pair(client, node, purpose, clock, names)
        found = x509.load_pem_x509_certificate(pair.certificate)
        if not any(is_from(found, ca) for ca in earlier):
            return pair
        if clock.monotonic() > until_s:
            raise CommandError("a server still signs with an old CA: see `kajitori logs supervisor` on it")
        await clock.sleep(AGAIN_S)


def _present(layout: Layout, record: ClusterRecord) -> Identity:
    client = read_pair(layout.pki / "identities" / record.joined_as)
    serving = read_pair(kubelet_serving(layout, record.joined_as))
    if client is None or serving is None:
        raise CommandError(f"certificates of {record.joined_as} are missing in {layout.pki}: {_REJOIN}")
    return Identity((layout.pki / "ca.crt").read_bytes(), client, serving, read_servers(layout.servers))


def _reject_ended(pair: Pair, now_s: float) -> None:
    """Raises CommandError if nobody can renew the certificate any more."""
    ends = x509.load_pem_x509_certificate(pair.certificate).not_valid_after_utc
    if ends.timestamp() <= now_s:
        clock = datetime.fromtimestamp(now_s, UTC)
        raise CommandError(
            f"this node's certificate expired on {ends:%Y-%m-%d}, and the system date is {clock:%Y-%m-%d}: correct "
            f"the clock if it is wrong; otherwise {_REJOIN}"
        )


def is_due(pair: Pair, earlier: Iterable[x509.Certificate], now_s: float, names: Collection[str] = ()) -> bool:
    """Whether a certificate is to be renewed for its age, because an earlier CA signed it, or for its names."""
    found = x509.load_pem_x509_certificate(pair.certificate)
    if found.not_valid_before_utc.timestamp() > now_s or node_renewal_s(found) <= now_s:
        return True
    if any(is_from(found, ca) for ca in earlier):
        return True
    return bool(names) and {str(name.value) for name in names_of(found)} != set(names)


async def _cas(client: Client, node: str, clock: Clock) -> bytes:
    """The CAs that the cluster publishes; empty if it is of a version that does not. If a server wants others
    than those, they are about to be published."""
    wanted = await wanted_of(client, node)
    until_s = clock.monotonic() + TIMEOUT_S
    while True:
        data = (await client.get(CONFIG_MAP, CLUSTER, "kube-system")).get("data") or {}
        found = str(data.get(CAS, "")).encode()
        if not found or wanted in ("", fingerprint_of(found)) or clock.monotonic() > until_s:
            return found
        await clock.sleep(POLL_INTERVAL_S)
