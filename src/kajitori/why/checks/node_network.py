"""A Kajitori node ignores the CNI configuration of another pod network, or still has pods on that network."""

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.api.objects.other_networks import other_network_of
from kajitori.why.check import Text, check
from kajitori.why.observations import Observations, Symptom
from kajitori.why.view import View


@check(
    "network",
    core.NODE,
    ignored=Text(
        "CNIConfigIgnored",
        "the node ignores {file}: no pod network needs installing, because Kajitori has one built in",
        "delete the add-on that wrote the file, and then the file on the node's machine",
    ),
    pods=Text(
        "PodsOnOtherNetwork",
        "these pods have addresses from another pod network, which other pods may have too: {pods}",
        "delete these pods, and create those again that have no controller",
    ),
)
async def find(node: Object, view: View) -> Observations:
    other = other_network_of(node)
    if other.pods:
        yield Symptom("pods", {"pods": ", ".join(sorted(other.pods.values()))})
    for file in other.files:
        yield Symptom("ignored", {"file": file})
