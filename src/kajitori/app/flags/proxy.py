"""The flags of kube-proxy, for `kajitori up`. `cluster/nodes/proxy_settings.py` reads them."""

from kajitori.app.flags.table import OptionTable
from kajitori.configuration.option import Option

PROXY = OptionTable(
    "proxy",
    "Service proxy flags",
    (
        Option(
            "nodeport-addresses",
            "Node IP ranges that accept NodePort traffic, or `primary`.",
            "list",
            "CIDR,...",
            default="all",
        ),
        Option(
            "conntrack-max-per-core",
            "Maximum number of tracked connections per CPU core; 0 keeps the kernel's setting.",
            "number",
            default="32768",
        ),
        Option(
            "conntrack-min",
            "Minimum size of the conntrack table, regardless of the number of cores.",
            "number",
            default="131072",
        ),
        Option(
            "conntrack-tcp-timeout-established",
            "Idle timeout of established TCP connections; 0 keeps the kernel's setting.",
            metavar="DURATION",
            default="24h",
        ),
        Option(
            "conntrack-tcp-timeout-close-wait",
            "Timeout of TCP connections in the CLOSE_WAIT state.",
            metavar="DURATION",
            default="1h",
        ),
        Option("conntrack-tcp-be-liberal", "Accept packets outside the TCP window.", "flag", default="false"),
        Option(
            "conntrack-udp-timeout",
            "Idle timeout of unreplied UDP flows.",
            metavar="DURATION",
            default="the kernel's setting",
        ),
        Option(
            "conntrack-udp-timeout-stream",
            "Idle timeout of UDP flows with replies.",
            metavar="DURATION",
            default="the kernel's setting",
        ),
    ),
)
