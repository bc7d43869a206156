"""Decodes the extensions that verification uses (RFC 5280, section 4.2). Pure; functions raise ValueError."""

from contextlib import suppress
from dataclasses import dataclass, field
from enum import StrEnum
from ipaddress import ip_address, ip_network
from typing import Any, NamedTuple
from urllib.parse import urlsplit

from kajitori.client.server_certificates.der import EXPLICIT, IMPLICIT, INTEGER, OCTET_STRING, Reader


class Kind(StrEnum):
    """The kinds of names that are matched. Others, such as directory names, are skipped."""

    EMAIL = "email address"
    DNS = "DNS name"
    URI = "URI"
    IP = "IP address"


class Usage(StrEnum):
    """The extended key usages that are checked."""

    SERVER = "1.3.6.1.5.5.7.3.1"
    CLIENT = "1.3.6.1.5.5.7.3.2"


class Name(NamedTuple):
    """A subject alternative name, or a name constraint."""

    kind: Kind
    value: Any
    """Text, except for the kind IP: an address of `ipaddress`, or a network in a constraint."""


@dataclass(slots=True)
class Extensions:
    """The defaults apply where a certificate lacks the extension."""

    is_ca: bool = False
    path_length: int | None = None
    may_sign: bool = True
    usages: frozenset[Usage] = frozenset(Usage)
    names: list[Name] | None = None
    permitted: list[Name] = field(default_factory=list)
    excluded: list[Name] = field(default_factory=list)
    policies: set[str] = field(default_factory=set)
    maps_policies: bool = False
    policy_required_from: int | None = None
    """A path needs an explicit policy if it has at least so many certificates below this one."""
    unhandled_critical: list[str] = field(default_factory=list)


_KINDS = {IMPLICIT + 1: Kind.EMAIL, IMPLICIT + 2: Kind.DNS, IMPLICIT + 6: Kind.URI, IMPLICIT + 7: Kind.IP}
_ANY_USAGE = "2.5.29.37.0"
_KEY_CERT_SIGN = 0x04
_UNUSED = ("2.5.29.31", "2.5.29.54")
"""CRL distribution points and inhibitAnyPolicy. They may be critical, but change no verdict."""


def read_extensions(elements: Reader) -> Extensions:
    found, seen = Extensions(), set()
    for element in elements.enter_each():
        oid = element.read_oid()
        if oid in seen:
            raise ValueError(f'certificate contains duplicate extension with OID "{oid}"')
        seen.add(oid)
        try:
            is_critical = element.read_flag()
            is_handled = _decode(oid, element.enter(OCTET_STRING), found)
        except ValueError as error:
            raise ValueError(f"invalid extension {oid}: {error}") from None
        if is_critical and not is_handled:
            found.unhandled_critical.append(oid)
    return found


def has_empty_label(domain: str) -> bool:
    return "" in domain.split(".")


def _decode(oid: str, value: Reader, into: Extensions) -> bool:
    """Add one extension to `into`. Returns whether verification honours it."""
    match oid:
        case "2.5.29.15":  # keyUsage; in Go, one without any usage restricts nothing
            bits = value.read_bits()
            into.may_sign = not any(bits) or bool(bits[0] & _KEY_CERT_SIGN)
        case "2.5.29.17":  # subjectAltName
            into.names = _read_names(value.enter())
            return bool(into.names)
        case "2.5.29.19":
            _decode_basic_constraints(value.enter(), into)
        case "2.5.29.30":
            return _decode_name_constraints(value, into)
        case "2.5.29.32":  # certificatePolicies
            with suppress(ValueError):  # a flaw matters only in the rare path that requires a policy
                into.policies = {each.read_oid() for each in value.enter().enter_each()}
        case "2.5.29.33":  # policyMappings
            into.maps_policies = True
        case "2.5.29.36":  # policyConstraints
            fields = value.enter()
            if fields.is_at(IMPLICIT):
                into.policy_required_from = int.from_bytes(fields.read(IMPLICIT), signed=True)
        case "2.5.29.37":  # extendedKeyUsage
            into.usages = _read_usages(value.enter())
        case _:
            return oid in _UNUSED
    return True


def _decode_basic_constraints(fields: Reader, into: Extensions) -> None:
    into.is_ca = fields.read_flag()
    if fields.is_at(INTEGER):
        into.path_length = fields.read_integer()
        if into.path_length < 0:
            raise ValueError("negative path length")


def _read_usages(elements: Reader) -> frozenset[Usage]:
    usages = set()
    while not elements.is_at_end:
        usages.add(elements.read_oid())
    if not usages or _ANY_USAGE in usages:
        return frozenset(Usage)
    return frozenset(usage for usage in Usage if usage in usages)


def _read_names(elements: Reader) -> list[Name]:
    names = []
    while not elements.is_at_end:
        tag, content = elements.read_any()
        kind = _KINDS.get(tag)
        if kind is Kind.IP:
            names.append(Name(kind, ip_address(content)))
        elif kind is not None:
            value = content.decode("ascii")
            if kind is Kind.URI and (host := urlsplit(value).hostname) and not _is_domain(host):
                raise ValueError(f"cannot parse URI {value!r}")
            names.append(Name(kind, value))
    return names


def _decode_name_constraints(value: Reader, into: Extensions) -> bool:
    """Add the constraints to `into`. Returns whether all of them are of a kind that is matched."""
    fields = value.enter()
    permitted = _read_subtrees(fields.read_optional(EXPLICIT))
    excluded = _read_subtrees(fields.read_optional(EXPLICIT + 1))
    if not (permitted or excluded) or not fields.is_at_end or not value.is_at_end:
        raise ValueError("the name constraints are empty, or have an unknown field")
    into.permitted = [each for each in permitted if each]
    into.excluded = [each for each in excluded if each]
    return all(permitted) and all(excluded)


def _read_subtrees(content: bytes) -> list[Name | None]:
    return [_read_constraint(*subtree.read_any()) for subtree in Reader(content).enter_each()]


def _read_constraint(tag: int, content: bytes) -> Name | None:
    """Return the constraint, or None if its kind is not matched."""
    if (kind := _KINDS.get(tag)) is None:
        return None
    if kind is Kind.IP:
        half = len(content) // 2
        address, mask = ip_address(content[:half]), ip_address(content[half:])
        network = ip_network((address, int(mask).bit_count()), strict=False)
        if network.netmask != mask:
            raise ValueError(f"IP constraint contained invalid mask {mask}")
        return Name(kind, network)
    value = content.decode("ascii")
    if value and not _is_domain(value.removeprefix(".")):  # it would exclude nothing
        raise ValueError(f"failed to parse constraint {value!r}")
    return Name(kind, value)


def _is_domain(text: str) -> bool:
    return text.isprintable() and " " not in text and not has_empty_label(text)
