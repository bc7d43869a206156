"""Decides whether a node may have a serving certificate for some names without a person's approval.

Clients trust the holder of a certificate for the addresses in it. A node with one for the API server's
address could read everybody's tokens. So a node gets its name, and addresses that nobody else in the cluster has. Any
node may list any address in its status; that does not keep the address from a node that the API server has seen there.
Upstream leaves this decision to people, as its signer knows only the request.
"""

from collections.abc import Collection, Iterable

from cryptography import x509

from kajitori.api.formats import subdomain_errors
from kajitori.api.meta import Object, annotations_of, labels_of, name_of, status_of
from kajitori.api.objects.machines import machine_addresses
from kajitori.api.well_known import LABEL_HOSTNAME, LABEL_ROLE_CONTROL_PLANE
from kajitori.apiserver.authn.pki import names_of
from kajitori.client.servers import SERVER, host_and_port, is_address
from kajitori.kit.addresses import plain


def are_own_names(
    names: Collection[x509.GeneralName],
    node: str,
    nodes: Collection[Object],
    server: bytes,
    leases: Iterable[Object] = (),
    seen: str = "",
) -> bool:
    """`nodes` are all Nodes; `server` is this API server's own certificate, PEM, whose names are the server's alone;
    `leases` name the other API servers; the request came from the address `seen`. The node of a server has its
    certificate from its own machine."""
    if any(name_of(each) == node and LABEL_ROLE_CONTROL_PLANE in labels_of(each) for each in nodes):
        return False
    # TLS clients ignore letter case and expand wildcards, so only a valid node name is safe to compare.
    if any(subdomain_errors(node)):
        return False
    taken = {_text(name) for name in names_of(x509.load_pem_x509_certificate(server))} if server else set()
    others = [each for each in nodes if name_of(each) != node]
    taken |= {plain(address) for each in others for address in _listed(each)} - {plain(seen)}
    taken |= {plain(address) for each in others for address in machine_addresses(each)}
    for lease in leases:
        if is_address(at := annotations_of(lease).get(SERVER, "")):
            taken |= {plain(host_and_port(at)[0]), labels_of(lease).get(LABEL_HOSTNAME, "").lower()}
    return all(
        _text(name) not in taken
        and (isinstance(name, x509.IPAddress) or (isinstance(name, x509.DNSName) and name.value == node))
        for name in names
    )


def _text(name: x509.GeneralName) -> str:
    return plain(str(name.value)).lower()


def _listed(node: Object) -> Iterable[str]:
    """The addresses that a node calls its own."""
    return (entry["address"] for entry in status_of(node).get("addresses") or ())
