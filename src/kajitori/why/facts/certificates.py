"""Whether the Secret of an Ingress has a usable certificate."""

import base64
from collections.abc import Sequence

from cryptography import x509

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
    except ValueError:
        return "invalid", ""
    if not data.get("tls.key"):
        return "invalid", ""
    if (end_s := certificate.not_valid_after_utc.timestamp()) < now_s:
        return "expired", timestamp(end_s)
    is_covered = all(host in names or f"*.{host.partition('.')[2]}" in names for host in hosts)
    return None if is_covered else ("other_host", listed(names))
