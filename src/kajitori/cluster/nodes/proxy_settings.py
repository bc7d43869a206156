"""Reads the options of the Service proxy: texts `--name=value` become values once."""

from collections.abc import Sequence
from dataclasses import dataclass

from kajitori.cluster.datadir.flags import Flags
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.errors import CommandError
from kajitori.network.family import IPV4, IPFamily
from kajitori.network.kernel.sysctl import ConnectionTracking
from kajitori.network.proxy.node_ports import node_port_ranges


@dataclass(frozen=True, slots=True, kw_only=True)
class ProxySettings:
    node_port_addresses: tuple[str, ...]
    """The ranges as given, already checked."""
    tracking: ConnectionTracking

    def ranges(self, node_ip: str, family: IPFamily = IPV4) -> tuple[str, ...]:
        """The address ranges of one family on which the node responds at node ports; empty for all its addresses."""
        return node_port_ranges(self.node_port_addresses, node_ip, family)


def read_settings(arguments: Sequence[str]) -> ProxySettings:
    """Raises CommandError."""
    flags, usual = Flags(arguments), ConnectionTracking()
    addresses = flags.list("nodeport-addresses")
    try:
        node_port_ranges(addresses, "127.0.0.1")
    except ValueError as error:
        raise CommandError(f"--nodeport-addresses {error}") from error
    try:
        tracking = ConnectionTracking(
            max_a_core=flags.number("conntrack-max-per-core", usual.max_a_core),
            least=flags.number("conntrack-min", usual.least),
            established_s=int(flags.seconds("conntrack-tcp-timeout-established", usual.established_s)),
            close_wait_s=int(flags.seconds("conntrack-tcp-timeout-close-wait", usual.close_wait_s)),
            udp_s=int(flags.seconds("conntrack-udp-timeout", usual.udp_s)),
            udp_stream_s=int(flags.seconds("conntrack-udp-timeout-stream", usual.udp_stream_s)),
            is_liberal=flags.flag("conntrack-tcp-be-liberal", usual.is_liberal),
        )
    except BadConfiguration as error:
        raise CommandError(str(error)) from error
    return ProxySettings(node_port_addresses=addresses, tracking=tracking)
