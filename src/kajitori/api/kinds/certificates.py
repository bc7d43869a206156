"""The kinds of certificates.k8s.io."""

from kajitori.api import selectable
from kajitori.api.columns import cluster as cluster_columns
from kajitori.api.defaults.parts import merge_approval
from kajitori.api.defaults.status import begin_with, date_conditions, keep_decisions, keep_request
from kajitori.api.resource import Resource
from kajitori.api.subresource import Subresource, status
from kajitori.api.validation import signing_requests
from kajitori.api.write_rules import Writes

CERTIFICATE_SIGNING_REQUEST = Resource(
    group="certificates.k8s.io",
    version="v1",
    kind="CertificateSigningRequest",
    plural="certificatesigningrequests",
    namespaced=False,
    short_names=("csr",),
    subresources=(
        Subresource(
            name="approval",
            verbs=("get", "patch", "update"),
            validate_update=signing_requests.validate_approval,
            merge=merge_approval,
            resets=("spec", "status.certificate"),
            prepare=date_conditions,
        ),
        status(signing_requests.validate_certification, resets=("status.conditions",), prepare=keep_decisions),
    ),
    definition="io.k8s.api.certificates.v1.CertificateSigningRequest",
    columns=cluster_columns.CERTIFICATE_SIGNING_REQUEST,
    selectable_fields=selectable.CERTIFICATE_SIGNING_REQUEST,
    validate=signing_requests.validate_signing_request,
    revalidate=signing_requests.revalidate_signing_request,
    validate_update=signing_requests.validate_signing_request_update,
    prepare_create=begin_with({}),
    prepare_update=keep_request,
    writes=Writes(resets=("spec",)),
)

RESOURCES = (CERTIFICATE_SIGNING_REQUEST,)
