"""Shapes of ReferenceGrant and BackendTLSPolicy."""

from kajitori.api.gateway.references import (
    HOST,
    HOST_OR_WILDCARD,
    LOCAL_REFERENCE,
    NAMESPACE,
    OBJECT_NAME,
    OPTIONS,
    POLICY_STATUS,
    SECTION,
    distinct_parts,
    group,
    kind,
)
from kajitori.api.shapes import SUBDOMAIN, Rule, choice, listing, struct, text

REFERENCE_GRANT = struct(
    "spec",
    spec=struct(
        "from to",
        **{
            "from": listing(
                struct("group kind namespace", group=group(), kind=kind(), namespace=NAMESPACE), 16, least=1
            ),
            "to": listing(struct("group kind", group=group(), kind=kind(), name=OBJECT_NAME), 16, least=1),
        },
    ),
)


def _named_by(field: str, kind_of_name: str) -> Rule:
    given = f"has(self.{field}) && self.{field} != ''"
    return (
        f"({given}) == (self.type == '{kind_of_name}')",
        f"{field} must be specified if and only if type is {kind_of_name}",
    )


_LISTED = "has(self.caCertificateRefs) && size(self.caCertificateRefs) > 0"
_KNOWN = "has(self.wellKnownCACertificates) && self.wellKnownCACertificates != ''"
BACKEND_TLS_POLICY = struct(
    "spec",
    spec=struct(
        "targetRefs validation",
        targetRefs=listing(
            struct("group kind name", **LOCAL_REFERENCE, sectionName=SECTION),
            16,
            *distinct_parts("target", "group", "kind", "name"),
            least=1,
        ),
        validation=struct(
            "hostname",
            (f"({_LISTED}) != ({_KNOWN})", "exactly one of caCertificateRefs and wellKnownCACertificates is required"),
            hostname=HOST,
            caCertificateRefs=listing(struct("group kind name", **LOCAL_REFERENCE), 8),
            wellKnownCACertificates=text(
                253, rf"^(System|({SUBDOMAIN}/([A-Za-z0-9][-A-Za-z0-9_.]{{0,61}})?[A-Za-z0-9]))$"
            ),
            subjectAltNames=listing(
                struct(
                    "type",
                    _named_by("hostname", "Hostname"),
                    _named_by("uri", "URI"),
                    type=choice("Hostname", "URI"),
                    hostname=HOST_OR_WILDCARD,
                    uri=text(253, r"^(([^:/?#]+):)(//([^/?#]*))([^?#]*)(\?([^#]*))?(#(.*))?"),
                ),
                5,
            ),
        ),
        options=OPTIONS,
    ),
    status=POLICY_STATUS,
)
