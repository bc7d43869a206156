"""Checks `--cluster-domain` and `--disable cni`, which are fixed when a cluster is created. Functions raise
CommandError."""

import re

from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.errors import CommandError

DOMAIN_LENGTH_MAX = 253 - len(f"{'s' * 63}.{'n' * 63}.svc.")
"""With this, the name of any Service fits into a DNS name."""
_LABEL = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")
_NOT_FOR_CLUSTERS = ("localhost", "in-addr.arpa", "ip6.arpa")


def checked_domain(given: str) -> str:
    """The domain in lower case, without a final dot."""
    domain = given.lower().removesuffix(".")
    labels = domain.split(".")
    if not given.isascii() or not all(map(_LABEL.fullmatch, labels)) or labels[-1].isdecimal():
        problem = "must be a DNS name of letters, digits, `-` and `.`, such as corp.internal"
    elif len(domain) > DOMAIN_LENGTH_MAX:
        problem = f"must have at most {DOMAIN_LENGTH_MAX} characters, to leave room for the names of Services"
    elif domain == "arpa" or any(f".{domain}".endswith(f".{name}") for name in _NOT_FOR_CLUSTERS):
        problem = "is reserved for loopback or reverse lookups: choose another, such as corp.internal"
    else:
        return domain
    raise CommandError(f"--cluster-domain {given!r}: {problem}")


def reject_changes(before: ClusterRecord, after: ClusterRecord) -> None:
    """Tokens, certificates and the pods' resolv.conf contain the domain, and pods keep their network."""
    if after.cluster_domain != before.cluster_domain:
        raise CommandError(
            f"--cluster-domain {after.cluster_domain}: this cluster was created with {before.cluster_domain}: keep "
            "that value, or create a new cluster"
        )
    if before.has_pod_network and not after.has_pod_network:
        raise CommandError("--disable cni: this cluster was created with the built-in pod network: create a new one")
    if after.has_pod_network and not before.has_pod_network:
        raise CommandError("--disable: this cluster was created with `--disable cni`: keep cni in the list")


def reject_copy(record: ClusterRecord) -> None:
    """In a copy, a real node would run the pods of another cluster. Check this first: no other fix would help."""
    if record.is_copy:
        raise CommandError(
            "a copy of a cluster (`up --from`) cannot have real nodes: to add simulated ones, start it with "
            "`kajitori up --simulated-nodes N`, after `kajitori down` if it is running"
        )


def reject_further_nodes(record: ClusterRecord, *, is_joining: bool = False) -> None:
    """The nodes of one machine would share the plugin's directories, and other machines reach the first one only
    through the built-in network."""
    if record.nodes or is_joining:
        reject_copy(record)
    if not record.has_pod_network and (record.nodes > 1 or record.role.has_joined or is_joining):
        raise CommandError(
            "a cluster with `--disable cni` can have only one real node: use the built-in pod network for more"
        )
