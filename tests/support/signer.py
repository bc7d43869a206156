"""Trust bundles, and a signer of pod certificates."""

import base64
from datetime import UTC, datetime

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ed25519

from kajitori.api.times import timestamp

SIGNER = "example.com/signer"
GATES = "ClusterTrustBundle=true,ClusterTrustBundleProjection=true,PodCertificateRequest=true"
_KEY = ed25519.Ed25519PrivateKey.from_private_bytes(bytes(32))


def certificate(name="ca", key=None, begin_s=0, lifetime_s=3600, ca=True):
    subject = x509.Name.from_rfc4514_string(f"CN={name}")
    begin, end = (datetime.fromtimestamp(int(at_s), UTC) for at_s in (begin_s, begin_s + lifetime_s))
    builder = x509.CertificateBuilder(subject, subject, key or _KEY.public_key(), 1, begin, end)
    signed = builder.add_extension(x509.BasicConstraints(ca, None), critical=True).sign(_KEY, None)
    return signed.public_bytes(serialization.Encoding.PEM).decode()


def bundle(name, text, signer="", **labels):
    name = f"{signer.replace('/', ':')}:{name}" if signer else name
    return {"metadata": {"name": name, "labels": labels}, "spec": {"signerName": signer, "trustBundle": text}}


def decision(kind, now_s):
    condition = {
        "type": kind,
        "status": "True",
        "reason": "Test",
        "message": "",
        "lastTransitionTime": timestamp(now_s),
    }
    return {"conditions": [condition]}


def issued(request, now_s, lifetime_s=3600):
    """The status with a certificate that is to be refreshed after half an hour."""
    spec = request["spec"]
    if "pkixPublicKey" in spec:
        key = serialization.load_der_public_key(base64.b64decode(spec["pkixPublicKey"]))
    else:
        key = x509.load_der_x509_csr(base64.b64decode(spec["stubPKCS10Request"])).public_key()
    offsets_s = {"notBefore": 0, "beginRefreshAt": 1800, "notAfter": lifetime_s}
    return {
        **decision("Issued", now_s),
        **{field: timestamp(now_s + offset_s) for field, offset_s in offsets_s.items()},
        "certificateChain": certificate("pod", key, now_s, lifetime_s, ca=False),
    }


def projecting_pod(*sources, name="web", node="simulated-1"):
    container = {"name": "a", "image": "a", "volumeMounts": [{"name": "v", "mountPath": "/v"}]}
    volumes = [{"name": "v", "projected": {"sources": list(sources)}}]
    spec = {"nodeName": node, "containers": [container], "volumes": volumes}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "default"}, "spec": spec}
