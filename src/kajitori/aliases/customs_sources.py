"""The former name of `custom_rules_sources`, kept for scripts that check DNS rules without a cluster."""

from kajitori.network.dns.custom_rules_sources import read_custom_rules as read_customs

__all__ = ["read_customs"]
