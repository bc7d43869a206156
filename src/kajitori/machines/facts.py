"""The facts that a machine publishes about itself, as an annotation of its first Node. Pure.

Only that node and administrators may write a Node, so no machine can speak for another. The facts contain no secret,
and nothing that changes while the machine is idle: the node's Lease shows that they are current.
"""

import json
from dataclasses import asdict, dataclass, field, fields
from typing import Any

from kajitori.api.meta import Object, annotations_of
from kajitori.api.objects.components import STOPPED
from kajitori.kit.terminal import printable

FACTS = "kajitori.io/machine"
DIGEST = "digest:"
"""The beginning of the value of an option that is published only as a digest, because it could contain a secret."""
_BYTES_MAX, _TEXT_MAX = 32 << 10, 200


@dataclass(frozen=True, slots=True, kw_only=True)
class MachineFacts:
    """Times are in seconds since the epoch, and 0 if there is none. A problem is empty if all is well."""

    version: str = ""
    kubernetes_version: str = ""
    nodes: list[str] = field(default_factory=list)
    addresses: list[str] = field(default_factory=list)
    firewall: str = ""
    """The program whose rules drop incoming connections by default; empty if none does."""
    holds_virtual_ip: bool = False
    etcd_member: str = ""
    options: dict[str, str] = field(default_factory=dict)
    """On a server, the options that all servers must have alike, by their names without `--`."""
    digest_key: str = ""
    """Identifies the key of the digests. It differs between servers during a CA rotation."""
    stopped: list[str] = field(default_factory=list)
    """The components that `kajitori component stop` has stopped, each as that command's arguments."""
    not_running: list[str] = field(default_factory=list)
    stalled: list[str] = field(default_factory=list)
    disk_free_percent: int = 0
    is_disk_full: bool = False
    volume_problem: str = ""
    backup_time: int = 0
    backup_problem: str = ""
    certificates_expire: int = 0
    certificate_problem: str = ""


def annotations_for(facts: MachineFacts, stopped_on_node: str) -> dict[str, str]:
    """The annotations that publish the facts, with the value of the annotation for the stopped components.

    That one is written even if it is empty. The previous release, like `facts_of`, ignores facts without it."""
    return {FACTS: json.dumps(asdict(facts), separators=(",", ":"), sort_keys=True), STOPPED: stopped_on_node}


def facts_of(node: Object) -> MachineFacts | None:
    """None if the Node has none, or if they are left over or malformed. Fields of later releases are ignored."""
    annotations = annotations_of(node)
    text = annotations.get(FACTS, "")
    if STOPPED not in annotations or len(text) > _BYTES_MAX:
        return None
    defaults = MachineFacts()
    try:
        document = json.loads(text)
        names = [each.name for each in fields(MachineFacts) if each.name in document]
        facts = MachineFacts(**{name: _checked(document[name], getattr(defaults, name)) for name in names})
    except ValueError, TypeError, RecursionError:
        return None
    return facts if facts.version else None


def _checked(value: Any, default: object) -> Any:
    """The value, with texts that are safe to print. Raises TypeError unless it has the type of the default."""
    if type(value) is not type(default) or (isinstance(value, int) and not 0 <= value < 1 << 36):
        raise TypeError(value)
    if isinstance(value, list):
        return [_checked(each, "") for each in value]
    if isinstance(value, dict):
        return {_checked(name, ""): _checked(each, "") for name, each in value.items()}
    return printable(value)[:_TEXT_MAX] if isinstance(value, str) else value
