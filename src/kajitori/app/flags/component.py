"""Flags that kube-controller-manager and kube-scheduler share: health, metrics and leader election."""

from kajitori.configuration.option import Option

UNNEEDED = """
    allow-metric-labels allow-metric-labels-manifest disable-http2-serving disabled-metrics emulated-version
    emulation-forward-compatible http2-max-streams-per-connection log-flush-frequency log-json-info-buffer-size
    log-json-split-stream log-text-info-buffer-size log-text-split-stream min-compatibility-version
    permit-address-sharing permit-port-sharing show-hidden-metrics-for-version tls-sni-cert-key
"""
"""Options of every upstream component that have no effect here."""


def component_options(port: int, lease: str) -> tuple[Option, ...]:
    """The options with the component's own defaults. `app/settings/component.py` reads them."""
    return (
        Option("bind-address", "Listen address for health checks and metrics.", default="all addresses"),
        Option("secure-port", "HTTPS port for health checks and metrics; 0 for none.", "number", default=str(port)),
        Option("tls-cert-file", "Serving certificate for --secure-port, instead of a self-signed one.", "file"),
        Option("tls-private-key-file", "Private key for --tls-cert-file.", "file"),
        Option("client-ca-file", "CA bundle for client certificates.", "file"),
        Option(
            "authorization-always-allow-paths",
            "Paths on --secure-port that skip authorization.",
            "list",
            default="/healthz,/readyz,/livez",
        ),
        Option(
            "leader-elect-lease-duration",
            "Time after the last renewal before another candidate may take the Lease.",
            metavar="DURATION",
            default="15s",
        ),
        Option(
            "leader-elect-renew-deadline",
            "Time in which the leader must renew the Lease before it stops leading.",
            metavar="DURATION",
            default="10s",
        ),
        Option(
            "leader-elect-retry-period",
            "Interval between attempts to acquire or renew the Lease.",
            metavar="DURATION",
            default="2s",
        ),
        Option("leader-elect-resource-name", "Name of the Lease.", default=lease),
        Option("leader-elect-resource-namespace", "Namespace of the Lease.", default="kube-system"),
    )
