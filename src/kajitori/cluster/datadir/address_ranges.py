"""The address ranges of a cluster, as the options of `up` give them: `10.8.0.0/16`, `fd00:8::/56`, or both and a comma.

The options together say which address families the cluster has, and their first one is the primary family. A range
that an option leaves out gets its default.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from ipaddress import ip_network

from kajitori.kit.errors import CommandError
from kajitori.network.family import family_of
from kajitori.network.layout import USUAL_NODES, USUAL_PODS, USUAL_SERVICES

NODES, SERVICES, PODS = "--node-network", "--service-cluster-ip-range", "--cluster-cidr"


@dataclass(frozen=True, slots=True)
class Ranges:
    """The ranges of one family."""

    nodes: str
    services: str
    pods: str


def ranges_of(nodes: str, services: str, pods: str) -> tuple[Ranges, ...]:
    """The ranges once a family, primary first; an empty text stands for an option that is not given. Raises
    CommandError."""
    given = {option: _by_family(option, text) for option, text in ((NODES, nodes), (SERVICES, services), (PODS, pods))}
    leading = max(given, key=lambda option: len(given[option]))
    families = tuple(given[leading]) or (4,)
    for option, found in given.items():
        if tuple(found) != families[: len(found)]:
            raise CommandError(
                f"{option} {_text(found)}: does not start with the IP family of {leading} {_text(given[leading])}: "
                "use the same IP families in the same order"
            )
    return tuple(
        Ranges(
            nodes=given[NODES].get(family, USUAL_NODES[family]),
            services=given[SERVICES].get(family, USUAL_SERVICES[family]),
            pods=given[PODS].get(family, USUAL_PODS[family]),
        )
        for family in families
    )


def _text(ranges: Mapping[int, str]) -> str:
    return ",".join(ranges.values())


def _by_family(option: str, text: str) -> dict[int, str]:
    found: dict[int, str] = {}
    for part in filter(None, map(str.strip, text.split(","))):
        try:
            network = ip_network(part)
        except ValueError as error:
            raise CommandError(f"{option} {text}: {error}; use a CIDR such as 10.20.0.0/16 or fd00:20::/56") from error
        family = family_of(part).number
        if family in found:
            raise CommandError(f"{option} {text}: has two IPv{family} ranges: use one per IP family")
        found[family] = str(network)
    return found
