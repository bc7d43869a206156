"""The DNS domain below which Services and pods have their names."""

CLUSTER_DOMAIN = "cluster.local"
"""The default."""


def api_server_name(domain: str) -> str:
    return f"kubernetes.default.svc.{domain}"


def default_issuer(domain: str) -> str:
    """The issuer of service account tokens, as kubeadm sets it."""
    return f"https://{api_server_name(domain)}"
