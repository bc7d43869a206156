"""CertificateApproval, CertificateSigning and CertificateSubjectRestriction: permissions for certificate requests."""

import base64
import binascii
from typing import TYPE_CHECKING

from kajitori.api.meta import Object
from kajitori.apiserver.admission.plugin import Plugin, rejection, subject
from kajitori.apiserver.requests.interfaces import (
    AdmissionRequest,
    Attributes,
    Authorizer,
    Operation,
    User,
    Verdict,
    decided,
)

if TYPE_CHECKING:  # it is slow to import, and few requests need it
    from cryptography.x509 import ObjectIdentifier

_GROUP = "certificates.k8s.io"
_REQUESTS = frozenset(((_GROUP, "certificatesigningrequests"),))
_CLIENT_SIGNER = "kubernetes.io/kube-apiserver-client"


class CertificateApproval(Plugin):
    """Requires the permission to `approve` for the signer, for approvals and denials."""

    kinds = _REQUESTS

    def __init__(self, authorizer: Authorizer) -> None:
        self._authorizer = authorizer

    async def validate(self, request: AdmissionRequest) -> None:
        if request.subresource != "approval" or request.old is None:
            return
        signer = request.old["spec"].get("signerName", "")
        if not await may_for_signer(self._authorizer, request.user, "approve", signer):
            raise rejection(request, f'user not permitted to approve requests with signerName "{signer}"')


class CertificateSigning(Plugin):
    """Requires the permission to `sign` for the signer, for writing a certificate or a condition to the status."""

    kinds = _REQUESTS

    def __init__(self, authorizer: Authorizer) -> None:
        self._authorizer = authorizer

    async def validate(self, request: AdmissionRequest) -> None:
        if request.subresource != "status" or request.old is None:
            return
        new, old = (obj.get("status") or {} for obj in (subject(request), request.old))
        if new.get("certificate") == old.get("certificate") and new.get("conditions") == old.get("conditions"):
            return
        signer = request.old["spec"].get("signerName", "")
        if not await may_for_signer(self._authorizer, request.user, "sign", signer):
            raise rejection(request, f'user not permitted to sign requests with signerName "{signer}"')


class CertificateSubjectRestriction(Plugin):
    """Rejects requests for client certificates that would make their owner a member of system:masters."""

    kinds = _REQUESTS

    async def validate(self, request: AdmissionRequest) -> None:
        if request.operation is not Operation.CREATE:
            return
        spec = subject(request)["spec"]
        if spec.get("signerName") == _CLIENT_SIGNER and "system:masters" in _organizations(spec):
            raise rejection(request, f"use of {_CLIENT_SIGNER} signer with system:masters group is not allowed")


async def may_for_signer(authorizer: Authorizer, user: User, verb: str, signer: str) -> bool:
    """Whether the user has this permission for the signer, either by its name or by `domain/*`."""
    domain = signer.partition("/")[0]
    for name in (signer, f"{domain}/*"):
        verdict, _ = await decided(authorizer, Attributes(user, verb, _GROUP, "v1", "signers", name=name))
        if verdict is Verdict.ALLOW:
            return True
    return False


def common_name_of(spec: Object) -> str:
    """The common name in the spec of a signing request, of several the last; "" if it cannot be read."""
    from cryptography.x509.oid import NameOID

    return next(reversed(_named(spec, NameOID.COMMON_NAME)), "")


def _organizations(spec: Object) -> list[str]:
    from cryptography.x509.oid import NameOID

    return _named(spec, NameOID.ORGANIZATION_NAME)


def _named(spec: Object, kind: "ObjectIdentifier") -> list[str]:
    from cryptography import x509

    try:
        parsed = x509.load_pem_x509_csr(base64.b64decode(spec.get("request", "")))
    except (ValueError, binascii.Error):
        return []
    return [str(attribute.value) for attribute in parsed.subject.get_attributes_for_oid(kind)]
