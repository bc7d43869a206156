"""Options of every part that may run several times: its port for health and metrics, and its leader election."""

from kajitori.cli.option_table import Option

UNNEEDED = """
    allow-metric-labels allow-metric-labels-manifest disable-http2-serving disabled-metrics emulated-version
    emulation-forward-compatible http2-max-streams-per-connection log-flush-frequency log-json-info-buffer-size
    log-json-split-stream log-text-info-buffer-size log-text-split-stream min-compatibility-version
    permit-address-sharing permit-port-sharing show-hidden-metrics-for-version tls-sni-cert-key
"""
"""Options of every upstream component that have no effect here."""


def part_options(port: int, lease: str) -> tuple[Option, ...]:
    """The options with the part's own defaults. `app/settings/component.py` reads them."""
    return (
        Option("bind-address", "Address at which health and metrics are served. [default: 0.0.0.0]"),
        Option("secure-port", f"Port for health and metrics; 0 for none. [default: {port}]", "number"),
        Option("tls-cert-file", "Serving certificate for that port, instead of a self-signed one.", "file"),
        Option("tls-private-key-file", "Private key of this certificate.", "file"),
        Option("client-ca-file", "Certificate authorities for client certificates.", "file"),
        Option(
            "authorization-always-allow-paths",
            "Paths on that port that need no authorization. [default: /healthz,/readyz,/livez]",
            "list",
        ),
        Option(
            "leader-elect-lease-duration",
            "Time without a renewal after which another process may lead. [default: 15s]",
            metavar="DURATION",
        ),
        Option(
            "leader-elect-renew-deadline",
            "Time without a renewal after which the leader stops. [default: 10s]",
            metavar="DURATION",
        ),
        Option(
            "leader-elect-retry-period",
            "Pause between two attempts to get or renew the lease. [default: 2s]",
            metavar="DURATION",
        ),
        Option("leader-elect-resource-name", f"Name of the lease. [default: {lease}]"),
        Option("leader-elect-resource-namespace", "Namespace of the lease. [default: kube-system]"),
    )
