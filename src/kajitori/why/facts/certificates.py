"""Whether the Secret of an Ingress has a usable certificate."""

import base64
from collections.abc import Sequence

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from kajitori.api.meta import Object
from kajitori.api.times import timestamp
from kajitori.why.facts.names import listed


def certificate_problem(secret: Object | None, hosts: Sequence[str], now_s: float) -> tuple[str, str] | None:
    """A case of the check `ingress-certificate`, and its detail."""
    if secret is None:
        return "absent", ""
    data = secret.get("data") or {}
    try:
        certificate = x509.load_pem_x509_certificates(base64.b64decode(data.get("tls.crt", "")))[0]
        alternatives = (e.value for e in certificate.extensions if isinstance(e.value, x509.SubjectAlternativeName))
        names = [name.lower() for each in alternatives for name in each.get_values_for_type(x509.DNSName)]
        # The key is only compared, so the slow test of its primes is not needed.
        key = load_pem_private_key(base64.b64decode(data.get("tls.key", "")), None, unsafe_skip_rsa_key_validation=True)
    except ValueError, TypeError, UnsupportedAlgorithm:
        return "invalid", ""
    if key.public_key() != certificate.public_key():
        return "other_key", ""
    if (end_s := certificate.not_valid_after_utc.timestamp()) < now_s:
        return "expired", timestamp(end_s)
    is_covered = all(host in names or f"*.{host.partition('.')[2]}" in names for host in hosts)
    return None if is_covered else ("other_host", listed(names))
