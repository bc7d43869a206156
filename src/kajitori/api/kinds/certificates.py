"""The kinds of certificates.k8s.io."""

from kajitori.api import selectable
from kajitori.api.columns import cluster as cluster_columns
from kajitori.api.columns import gated as gated_columns
from kajitori.api.defaults.cluster import default_pod_certificate_request
from kajitori.api.defaults.parts import merge_approval
from kajitori.api.defaults.status import begin_with, date_conditions, keep_decisions, keep_request, keep_status
from kajitori.api.resource import Resource
from kajitori.api.subresource import METADATA, Subresource, status
from kajitori.api.validation import pod_certificates, signing_requests, trust_bundles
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

CLUSTER_TRUST_BUNDLE = Resource(
    group="certificates.k8s.io",
    version="v1beta1",
    kind="ClusterTrustBundle",
    plural="clustertrustbundles",
    namespaced=False,
    definition="io.k8s.api.certificates.v1beta1.ClusterTrustBundle",
    columns=gated_columns.CLUSTER_TRUST_BUNDLE,
    selectable_fields=selectable.CLUSTER_TRUST_BUNDLE,
    validate=trust_bundles.validate_trust_bundle,
    revalidate=trust_bundles.revalidate_trust_bundle,
    # The name depends on the signer, so `validate` checks it.
    writes=Writes(name_errors=lambda name, prefix: [], unconditional_update=False, checks_as_new=1),
)

POD_CERTIFICATE_REQUEST = Resource(
    group="certificates.k8s.io",
    version="v1beta1",
    kind="PodCertificateRequest",
    plural="podcertificaterequests",
    definition="io.k8s.api.certificates.v1beta1.PodCertificateRequest",
    subresources=(status(pod_certificates.validate_request_status, keeps=METADATA),),
    columns=gated_columns.POD_CERTIFICATE_REQUEST,
    selectable_fields=selectable.POD_CERTIFICATE_REQUEST,
    default=default_pod_certificate_request,
    validate=pod_certificates.validate_request,
    revalidate=pod_certificates.revalidate_request,
    prepare_create=begin_with({}),
    prepare_update=keep_status,
    writes=Writes(unconditional_update=False),
)

RESOURCES = (CERTIFICATE_SIGNING_REQUEST,)
GATED = (CLUSTER_TRUST_BUNDLE, POD_CERTIFICATE_REQUEST)
