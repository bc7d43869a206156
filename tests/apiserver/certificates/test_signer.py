"""Certificates signed with the cluster's CA."""

import asyncio
import base64
from collections.abc import Callable, Coroutine
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import condition_is
from kajitori.api.well_known import SIGNER_CLIENT, SIGNER_KUBELET_CLIENT, SIGNER_KUBELET_SERVING
from kajitori.apiserver.authn import pki
from kajitori.apiserver.certificates.node_names import denial_for
from kajitori.apiserver.certificates.signer import CSR, CertificateSigner, sign_request
from kajitori.apiserver.requests.interfaces import Attributes, Verdict
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.objects import FakeObjects


class NodesMayRenew:
    def authorize(self, attributes: Attributes) -> tuple[Verdict, str]:
        allowed = attributes.subresource == "selfnodeclient" and "system:nodes" in attributes.user.groups
        return (Verdict.ALLOW if allowed else Verdict.NO_OPINION), ""


def request(
    signer: str, common_name: str, usages: list[str], *, approved: bool, sans: tuple[x509.GeneralName, ...] = ()
) -> dict[str, Any]:
    key = ec.generate_private_key(ec.SECP256R1())
    organization = x509.NameAttribute(NameOID.ORGANIZATION_NAME, "system:nodes")
    subject = x509.Name([organization, x509.NameAttribute(NameOID.COMMON_NAME, common_name)])
    builder = x509.CertificateSigningRequestBuilder().subject_name(subject)
    if sans:
        builder = builder.add_extension(x509.SubjectAlternativeName(sans), critical=False)
    pem = builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
    status = {"conditions": [{"type": "Approved", "status": "True"}]} if approved else {}
    spec = {
        "request": base64.b64encode(pem).decode(),
        "signerName": signer,
        "usages": usages,
        "username": "system:node:n1",
        "groups": ["system:nodes"],
    }
    return {"metadata": {"name": "r"}, "spec": spec, "status": status}


async def settled(objects: FakeObjects, clock: VirtualClock, loop: Callable[[], Coroutine[Any, Any, None]]) -> None:
    task = asyncio.ensure_future(loop())
    await clock.settle()
    task.cancel()


async def sign(csr: dict[str, Any]) -> tuple[dict[str, Any], x509.Certificate | None]:
    clock = VirtualClock()
    objects = FakeObjects(clock.now())
    ca = pki.create_ca("kubernetes", clock.now())
    objects.put(CSR, csr)
    await settled(objects, clock, CertificateSigner(objects, NodesMayRenew(), lambda: ca, clock).run)
    stored = objects.cached(CSR, "r")
    assert stored is not None
    pem = stored["status"].get("certificate")
    if not pem:
        return stored, None
    certificate = x509.load_pem_x509_certificate(base64.b64decode(pem))
    certificate.verify_directly_issued_by(x509.load_pem_x509_certificate(ca.certificate))
    return stored, certificate


async def test_an_approved_serving_request_is_signed_with_its_names() -> None:
    usages = ["server auth", "digital signature"]
    _, certificate = await sign(
        request(SIGNER_KUBELET_SERVING, "system:node:n1", usages, approved=True, sans=(x509.DNSName("n1"),))
    )
    assert certificate is not None
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert names.get_values_for_type(x509.DNSName) == ["n1"]


def test_a_certificate_names_one_user_and_no_uid() -> None:
    """A node must not be another user to programs that read the subject in another way."""
    key, uid = ec.generate_private_key(ec.SECP256R1()), x509.ObjectIdentifier("1.3.6.1.4.1.57683.2")
    asked = [(NameOID.COMMON_NAME, "system:kube-scheduler"), (NameOID.ORGANIZATION_NAME, "system:nodes")]
    asked += [(NameOID.COMMON_NAME, "system:node:n1"), (uid, "somebody's")]
    subject = x509.Name([x509.NameAttribute(kind, value) for kind, value in asked])
    parsed = x509.CertificateSigningRequestBuilder().subject_name(subject).sign(key, hashes.SHA256())
    pem = sign_request(pki.create_ca("kubernetes", 0.0), parsed, ["client auth"], 600, 0.0)
    found = x509.load_pem_x509_certificate(pem).subject
    assert [(attribute.oid, attribute.value) for attribute in found] == asked[1:3]


async def test_request_without_key_usages_gets_a_certificate_without_the_extension() -> None:
    """The manual's example has `usages: [client auth]`. OpenSSL rejects a key usage extension without a bit."""
    _, certificate = await sign(request(SIGNER_CLIENT, "jane", ["client auth"], approved=True))
    assert certificate is not None
    with pytest.raises(x509.ExtensionNotFound):
        certificate.extensions.get_extension_for_class(x509.KeyUsage)
    purposes = certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
    assert list(purposes) == [ExtendedKeyUsageOID.CLIENT_AUTH]


async def test_node_client_certificate_renewal_is_auto_approved() -> None:
    usages = ["client auth", "digital signature"]
    stored, certificate = await sign(request(SIGNER_KUBELET_CLIENT, "system:node:n1", usages, approved=False))
    assert condition_is(stored, "Approved")
    assert certificate is not None
    stored, certificate = await sign(request(SIGNER_KUBELET_CLIENT, "system:node:n2", usages, approved=False))
    assert not condition_is(stored, "Approved")
    assert certificate is None


async def test_unsignable_request_fails_with_a_reason() -> None:
    stored, certificate = await sign(
        request(SIGNER_KUBELET_SERVING, "jane", ["server auth", "digital signature"], approved=True)
    )
    assert certificate is None
    failed = next(c for c in stored["status"]["conditions"] if c["type"] == "Failed")
    assert failed["message"] == "DNS or IP subjectAltName is required"


@pytest.mark.parametrize(
    ("asked_s", "days"), [(None, 365), (10 * 365 * 86400, 365), (30 * 86400, 30), (600, 600 / 86400)]
)
async def test_certificate_has_the_requested_duration_up_to_a_year(asked_s: int | None, days: float) -> None:
    csr = request(SIGNER_KUBELET_CLIENT, "system:node:n1", ["client auth", "digital signature"], approved=True)
    csr["spec"]["expirationSeconds"] = asked_s
    _, certificate = await sign(csr)
    assert certificate is not None
    lifetime = certificate.not_valid_after_utc - certificate.not_valid_before_utc
    backdated = timedelta(minutes=5) if days < 1 else timedelta()
    assert lifetime == timedelta(days=days) + backdated


@pytest.mark.parametrize(
    ("name", "rejected"),
    [
        (x509.RFC822Name("a@example.com"), "Email subjectAltNames are not allowed"),
        (x509.UniformResourceIdentifier("https://a.example"), "URI subjectAltNames are not allowed"),
        (x509.DNSName("n1"), None),
    ],
)
async def test_kubelet_serving_certificate_has_only_machine_names(name: x509.GeneralName, rejected: str | None) -> None:
    usages = ["server auth", "digital signature"]
    stored, certificate = await sign(
        request(SIGNER_KUBELET_SERVING, "system:node:n1", usages, approved=True, sans=(x509.DNSName("n1"), name))
    )
    assert (certificate is None) == (rejected is not None)
    assert [c.get("message") for c in stored["status"]["conditions"] if c["type"] == "Failed"] == [rejected] * bool(
        rejected
    )


async def test_custom_ca_signs_only_for_its_signer() -> None:
    """The kind of its key does not matter: most company CAs have RSA keys."""
    clock = VirtualClock()
    objects, own = FakeObjects(clock.now()), pki.create_ca("kubernetes", clock.now())
    key = rsa.generate_private_key(65537, 2048)
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "company")])
    now = datetime.fromtimestamp(clock.now(), UTC)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now, now + timedelta(days=900))
    builder = builder.add_extension(x509.SubjectKeyIdentifier(b"its own way"), critical=False)
    company = builder.sign(key, hashes.SHA256())
    pem = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    pair = pki.Pair(company.public_bytes(serialization.Encoding.PEM), pem)
    cas = {SIGNER_KUBELET_SERVING: lambda: pair}
    usages = ["server auth", "digital signature"]
    serving = request(SIGNER_KUBELET_SERVING, "system:node:n1", usages, approved=True, sans=(x509.DNSName("n1"),))
    client = request(SIGNER_KUBELET_CLIENT, "system:node:n1", ["client auth", "digital signature"], approved=True)
    objects.put(CSR, serving)
    objects.put(CSR, {**client, "metadata": {"name": "client"}})
    signer = CertificateSigner(objects, NodesMayRenew(), lambda: own, clock, cas=cas)
    await settled(objects, clock, signer.run)
    stored, left = objects.cached(CSR, "r"), objects.cached(CSR, "client")
    assert stored is not None and left is not None
    signed = x509.load_pem_x509_certificate(base64.b64decode(stored["status"]["certificate"]))
    signed.verify_directly_issued_by(company)
    issuer = signed.extensions.get_extension_for_class(x509.AuthorityKeyIdentifier).value
    assert issuer.key_identifier == b"its own way"
    assert "certificate" not in left["status"]


async def test_signing_is_tried_again_when_the_store_fails() -> None:
    clock = VirtualClock()

    class Flaky(FakeObjects):
        failures = 3

        async def update(self, *args: Any, **more: Any) -> Any:
            if self.failures:
                self.failures -= 1
                raise OSError("the disk is full")
            return await super().update(*args, **more)

    objects = Flaky(clock.now())
    objects.put(
        CSR, request(SIGNER_KUBELET_CLIENT, "system:node:n1", ["client auth", "digital signature"], approved=True)
    )

    ca = pki.create_ca("kubernetes", clock.now())
    signer = CertificateSigner(objects, NodesMayRenew(), lambda: ca, clock)
    task = asyncio.ensure_future(signer.run())
    await clock.advance(10)
    task.cancel()
    stored = objects.cached(CSR, "r")
    assert stored is not None
    assert stored["status"].get("certificate")


@pytest.mark.parametrize("approved", [True, False])
async def test_concurrent_signature_or_denial_is_not_overwritten(approved: bool) -> None:
    """Another server signs too, and a person may deny a request that is about to be approved."""

    class Overtaken(FakeObjects):
        async def update(self, resource: Any, name: str, namespace: str, change: Any, **more: Any) -> Any:
            found = self.cached(resource, name, namespace)
            assert found is not None
            denied = {"conditions": [{"type": "Denied", "status": "True"}]}
            self.put(resource, {**found, "status": {"certificate": "first"} if approved else denied})
            return await super().update(resource, name, namespace, change, **more)

    clock = VirtualClock()
    objects, ca = Overtaken(clock.now()), pki.create_ca("kubernetes", clock.now())
    objects.put(
        CSR, request(SIGNER_KUBELET_CLIENT, "system:node:n1", ["client auth", "digital signature"], approved=approved)
    )
    await settled(objects, clock, CertificateSigner(objects, NodesMayRenew(), lambda: ca, clock).run)
    found = objects.cached(CSR, "r")
    assert found is not None
    assert found["status"].get("certificate", "first") == "first"
    assert not condition_is(found, "Approved")


class TokensMayJoin(NodesMayRenew):
    def authorize(self, attributes: Attributes) -> tuple[Verdict, str]:
        joins = attributes.subresource == "nodeclient" and "system:bootstrappers" in attributes.user.groups
        return (Verdict.ALLOW, "") if joins or attributes.user.name == "admin" else super().authorize(attributes)


TOKEN = {"username": "system:bootstrap:abcdef", "groups": ["system:bootstrappers"]}
SERVER = {"labels": {"node-role.kubernetes.io/control-plane": ""}}


@pytest.mark.parametrize(
    ("requester", "ready", "metadata", "reason"),
    [
        (TOKEN, "True", {}, "NodeExists"),
        (TOKEN, "Unknown", {}, "NodeExists"),
        (TOKEN, "Unknown", SERVER, "NodeIsServer"),
        (TOKEN, "Unknown", {"annotations": {"kajitori.io/machine-ip": "192.0.2.1"}}, "NodeIsServer"),
        (TOKEN, "True", {"name": "other"}, "AutoApproved"),
        ({}, "True", {}, "AutoApproved"),
        ({"username": "admin", "groups": []}, "True", {}, "AutoApproved"),
    ],
)
async def test_bootstrap_token_cannot_take_the_name_of_an_existing_node(
    requester: dict[str, Any], ready: str, metadata: dict[str, Any], reason: str
) -> None:
    clock = VirtualClock()
    objects, ca = FakeObjects(clock.now()), pki.create_ca("kubernetes", clock.now())
    conditions = [{"type": "Ready", "status": ready}]
    objects.put(NODE, {"metadata": {"name": "n1", **metadata}, "status": {"conditions": conditions}})
    at = {"kajitori.io/server": "192.0.2.1:6443"}
    objects.put(LEASE, {"metadata": {"name": "apiserver-1", "namespace": "kube-system", "annotations": at}, "spec": {}})
    csr = request(SIGNER_KUBELET_CLIENT, "system:node:n1", ["client auth", "digital signature"], approved=False)
    objects.put(CSR, {**csr, "spec": csr["spec"] | requester})
    await settled(objects, clock, CertificateSigner(objects, TokensMayJoin(), lambda: ca, clock).run)
    found = objects.cached(CSR, "r")
    assert found is not None
    assert [condition["reason"] for condition in found["status"]["conditions"]] == [reason]
    assert ("certificate" in found["status"]) is (reason == "AutoApproved")


def test_bootstrap_token_cannot_take_a_reserved_node_name() -> None:
    denials = [denial_for(FakeObjects(0), name) for name in ("node-2", "node-b")]
    assert [denial and denial.reason for denial in denials] == ["NodeIsServer", None]
