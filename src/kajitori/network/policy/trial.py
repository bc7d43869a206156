"""The rules of one policy by itself, to ask the kernel about them. They do not depend on any pod."""

from kajitori.network.family import IPFamily
from kajitori.network.kernel.tables.ruleset import Ruleset
from kajitori.network.policy.allowed import NamedPort, allowed
from kajitori.network.policy.chains import Group, chains_of
from kajitori.network.policy.documents import Direction, Policy
from kajitori.network.policy.table import addresses, addresses_with_ports

_PODS, _PORTS = "pods", "ports"


def trial_rules(policy: Policy, family: IPFamily) -> Ruleset:
    sets = {_PODS: addresses(family), _PORTS: addresses_with_ports(family)}
    chains: dict[str, tuple[str, ...]] = {}
    for direction in Direction:
        if rules := policy.rules(direction):
            chains |= chains_of(allowed(rules, direction, {}), direction, _set_of, family)[1]
    return Ruleset(chains, sets=sets)


def _set_of(group: Group) -> str:
    return _PORTS if isinstance(next(iter(group)), NamedPort) else _PODS
