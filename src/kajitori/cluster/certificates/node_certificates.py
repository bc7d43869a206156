"""Asks the cluster to sign the certificates of this machine's node: one as a client, one for its own API."""

import base64
from collections.abc import Sequence
from dataclasses import dataclass
from ipaddress import ip_address

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from kajitori.api.kinds.certificates import CERTIFICATE_SIGNING_REQUEST
from kajitori.api.meta import Object, condition_of, name_of, status_of
from kajitori.api.well_known import SIGNER_KUBELET_CLIENT, SIGNER_KUBELET_SERVING
from kajitori.apiserver.authn.pki import Pair, key_pem
from kajitori.client.interface import Client
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError

TIMEOUT_S, POLL_INTERVAL_S = 20.0, 0.05
_SURE_NAMES = 2
"""The name of a node, and the address at which the API server sees it."""


@dataclass(frozen=True, slots=True)
class Purpose:
    signer: str
    usages: tuple[str, ...]


CLIENT = Purpose(SIGNER_KUBELET_CLIENT, ("digital signature", "client auth"))
SERVING = Purpose(SIGNER_KUBELET_SERVING, ("digital signature", "server auth"))


async def signed_pair(client: Client, node: str, purpose: Purpose, clock: Clock, names: Sequence[str] = ()) -> Pair:
    """A new key with the certificate that the cluster has signed for it. `names` are the node's name and its addresses,
    one a family. The API server sees the node at the first address; if another node lists the second one, the
    certificate is without that. Raises CommandError, StatusError, Disconnected."""
    try:
        return await _signed_pair(client, node, purpose, clock, names)
    except CommandError:
        if len(names) <= _SURE_NAMES:
            raise
    return await _signed_pair(client, node, purpose, clock, names[:_SURE_NAMES])


async def _signed_pair(client: Client, node: str, purpose: Purpose, clock: Clock, names: Sequence[str]) -> Pair:
    key = ec.generate_private_key(ec.SECP256R1())
    request: Object = {
        "metadata": {"generateName": "csr-"},
        "spec": {
            "request": base64.b64encode(_request(key, node, names)).decode(),
            "signerName": purpose.signer,
            "usages": list(purpose.usages),
        },
    }
    made = name_of(await client.create(CERTIFICATE_SIGNING_REQUEST, request))
    return Pair(await _certificate(client, made, clock), key_pem(key))


def _request(key: ec.EllipticCurvePrivateKey, node: str, names: Sequence[str]) -> bytes:
    subject = x509.Name(
        [
            x509.NameAttribute(NameOID.ORGANIZATION_NAME, "system:nodes"),
            x509.NameAttribute(NameOID.COMMON_NAME, f"system:node:{node}"),
        ]
    )
    builder = x509.CertificateSigningRequestBuilder().subject_name(subject)
    if names:
        builder = builder.add_extension(x509.SubjectAlternativeName(map(_general_name, names)), critical=False)
    return builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)


def _general_name(name: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ip_address(name))
    except ValueError:
        return x509.DNSName(name)


async def _certificate(client: Client, request: str, clock: Clock) -> bytes:
    """Wait for the signed certificate, PEM."""
    until_s = clock.monotonic() + TIMEOUT_S
    while True:
        found = await client.get(CERTIFICATE_SIGNING_REQUEST, request)
        if certificate := status_of(found).get("certificate"):
            return base64.b64decode(certificate)
        for rejection in ("Denied", "Failed"):
            if condition := condition_of(found, rejection):
                raise CommandError(f"the cluster did not sign the certificate: {condition.get('message') or rejection}")
        if clock.monotonic() > until_s:
            raise CommandError(
                f"the CertificateSigningRequest {request} was not approved within {TIMEOUT_S:.0f} s. If a server or "
                "another node has this machine's name or address, join with another --name or correct the address. "
                "Otherwise retry, and approve the new request on a server: `kajitori kubectl get csr`, then "
                "`kajitori kubectl certificate approve NAME`"
            )
        await clock.sleep(POLL_INTERVAL_S)
