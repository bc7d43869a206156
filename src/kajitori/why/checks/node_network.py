"""A Kajitori node ignores the CNI configuration of another pod network."""

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.api.objects.other_networks import ignored_files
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
)
async def find(node: Object, view: View) -> Observations:
    for file in ignored_files(node):
        yield Symptom("ignored", {"file": file})
