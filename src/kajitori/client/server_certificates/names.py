"""Matches the names in a certificate with a host, and with the name constraints of a CA. Pure."""

import re
from collections.abc import Iterable, Sequence
from ipaddress import IPv4Address, IPv6Address, ip_address
from urllib.parse import urlsplit

from cryptography import x509

from kajitori.client.server_certificates.certificate import Untrusted, common_name, extension

CONSTRAINED = {
    x509.DNSName: "DNS name",
    x509.IPAddress: "IP address",
    x509.RFC822Name: "email address",
    x509.UniformResourceIdentifier: "URI",
}
"""The kinds of names to which constraints apply."""
_HOST_NAME = re.compile(r"\w[\w-]*(\.\w[\w-]*)+\.?", re.ASCII)
_LISTED_MAX = 10
_COMPARISONS_MAX = 250_000


def check_host(certificate: x509.Certificate, host: str) -> None:
    """Raises Untrusted unless a subject alternative name (SAN) of the certificate is for this name or IP."""
    sans = extension(certificate, x509.SubjectAlternativeName)
    if (address := _parse_address(host)) is not None:
        addresses = [str(each) for each in sans.get_values_for_type(x509.IPAddress)] if sans else []
        if not addresses:
            raise Untrusted(f"cannot validate certificate for {host} because it doesn't contain any IP SANs")
        if address not in map(_parse_address, addresses):
            raise Untrusted(f"certificate is valid for {_listed(addresses)}, not {host}")
        return
    names = sans.get_values_for_type(x509.DNSName) if sans else []
    if sans is None and is_only_common_name(certificate, host):
        raise Untrusted("certificate relies on legacy Common Name field, use SANs instead")
    if not names:
        raise Untrusted(f"certificate is not valid for any names, but wanted to match {host}")
    if not any(_matches(each, host) for each in names):
        raise Untrusted(f"certificate is valid for {_listed(names)}, not {host}")


def is_only_common_name(certificate: x509.Certificate, host: str) -> bool:
    """Whether the certificate has no DNS name, but its Common Name matches. OpenSSL accepts that, and Go does not."""
    sans = extension(certificate, x509.SubjectAlternativeName)
    has_dns_name = bool(sans and sans.get_values_for_type(x509.DNSName))
    return not has_dns_name and _parse_address(host) is None and _matches(common_name(certificate), host)


def check_constraints(names: Sequence[x509.GeneralName], constraints: x509.NameConstraints) -> None:
    """Raises Untrusted unless a CA with these constraints may sign for all the names."""
    permitted, excluded = constraints.permitted_subtrees or [], constraints.excluded_subtrees or []
    if len(names) * (len(permitted) + len(excluded)) > _COMPARISONS_MAX:  # a server could stall the event loop
        raise Untrusted("certificate has too many names and name constraints")
    for name in names:
        if (kind := CONSTRAINED.get(type(name))) is None:
            continue
        if not _is_comparable(name):
            raise _not_authorized(f'{kind} "{name.value}" cannot be matched against constraints')
        # Permitted subtrees restrict only names of their own type: DNS constraints say nothing about IP addresses.
        limits = [each for each in permitted if type(each) is type(name)]
        if limits and not any(_is_within(name, each) for each in limits):
            raise _not_authorized(f'{kind} "{name.value}" is not permitted by any constraint')
        for each in excluded:
            if type(each) is type(name) and (_is_within(name, each) or _is_wildcard_for(name, each)):
                raise _not_authorized(f'{kind} "{name.value}" is excluded by constraint "{each.value}"')


def _not_authorized(reason: str) -> Untrusted:
    return Untrusted(f"a root or intermediate certificate is not authorized to sign for this name: {reason}")


def _is_comparable(name: x509.GeneralName) -> bool:
    """Whether a name is in a form that can be checked against name constraints.

    Empty DNS labels, an IP address as a URI's host, and IPv4-mapped addresses could slip past an excluded subtree.
    """
    if isinstance(name, x509.UniformResourceIdentifier):
        host = urlsplit(name.value).hostname or ""
        return not _has_empty_label(host) and _parse_address(host) is None
    if isinstance(name, x509.IPAddress):
        return getattr(name.value, "ipv4_mapped", None) is None
    domain = name.value.rpartition("@")[2]  # a DNS name, or the part of an email address after the @
    return not _has_empty_label(domain)


def _has_empty_label(domain: str) -> bool:
    return "" in domain.split(".")


def _is_within(name: x509.GeneralName, subtree: x509.GeneralName) -> bool:
    """Whether a constraint covers a name of its kind."""
    if isinstance(name, x509.IPAddress):
        return name.value in subtree.value
    if isinstance(name, x509.RFC822Name):
        mailbox, _, domain = name.value.rpartition("@")
        if "@" in subtree.value:
            only_mailbox, _, only_domain = subtree.value.rpartition("@")
            return bool(mailbox == only_mailbox and domain.lower() == only_domain.lower())
    elif isinstance(name, x509.UniformResourceIdentifier):
        domain = urlsplit(name.value).hostname or ""
    else:
        domain = name.value
    domain, parent = domain.lower(), subtree.value.lower()
    # With a leading dot, a constraint covers only subdomains.
    return not parent or domain == parent or domain.endswith("." + parent.removeprefix("."))


def _is_wildcard_for(name: x509.GeneralName, subtree: x509.GeneralName) -> bool:
    """Whether a wildcard name covers the constraint's domain, as `*.example.com` covers `a.example.com`."""
    if not isinstance(name, x509.DNSName) or not name.value.startswith("*"):
        return False
    parent = name.value.lower().partition(".")[2]
    return bool(parent) and parent == subtree.value.lower().partition(".")[2]


def _matches(pattern: str, host: str) -> bool:
    """Whether a DNS name of a certificate is for the host. `*` stands for the whole first label."""
    pattern, host = pattern.lower(), host.lower()
    without_final_dot = host.removesuffix(".")
    if pattern.startswith("*.") and _HOST_NAME.fullmatch(host):
        parent_domain = without_final_dot.partition(".")[2]
        return pattern.removeprefix("*.") == parent_domain
    if not pattern.strip("."):  # an empty name matches no host
        return False
    return pattern in (host, without_final_dot)


def _parse_address(host: str) -> IPv4Address | IPv6Address | None:
    """The IP address that `host` spells, or None for a name. An IPv4-mapped IPv6 address gives its IPv4 address."""
    try:
        address = ip_address(host.strip("[]"))
    except ValueError:
        return None
    return getattr(address, "ipv4_mapped", None) or address


def _listed(names: Iterable[str]) -> str:
    names = list(names)
    more = f" and {len(names) - _LISTED_MAX} more" if len(names) > _LISTED_MAX else ""
    return ", ".join(names[:_LISTED_MAX]) + more
