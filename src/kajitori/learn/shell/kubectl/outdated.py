"""Notes for what older tutorials use, and what a real cluster of this version rejects too."""

from collections.abc import Iterable

from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.kit.translations import Message
from kajitori.learn.shell.call import Context

_WITHOUT = Message("leave it out")
_RESOURCES = Message("set `resources` in a manifest")
_REMOVED_FLAGS = {
    **dict.fromkeys((("version", "--short"), ("get", "--show-all"), ("get", "--export")), _WITHOUT),
    ("run", "--generator"): _WITHOUT,
    ("run", "--replicas"): Message("use `kubectl create deployment`"),
    ("run", "--schedule"): Message("use `kubectl create cronjob`"),
    **dict.fromkeys((("run", "--requests"), ("run", "--limits")), _RESOURCES),
}
_CHANGED_FIELDS = {
    **dict.fromkeys(("DaemonSet", "Deployment", "ReplicaSet", "StatefulSet"), "spec.selector"),
    "Ingress": "pathType, backend.service",
}
"""Those that the beta versions did not need."""


def explain_flag(context: Context, command: str, flag: str) -> str | None:
    """None unless kubectl once had it."""
    if not (context.containers and (fix := _REMOVED_FLAGS.get((command, flag)))):
        return None
    return context.translate(Message(t"[kubectl has removed {flag}: {fix}.]"))


def explain_version(context: Context, obj: Object, kinds: Iterable[Resource]) -> list[str]:
    """For an object whose kind the server has only in another API version."""
    name = obj["kind"]
    if not (context.containers and (served := next((each.api_version for each in kinds if each.kind == name), ""))):
        return []
    note = Message(t"[{name} needs `apiVersion: {served}`.]")
    if "beta" in obj["apiVersion"] and (fields := _CHANGED_FIELDS.get(name)):
        note = Message(t"[{name} needs `apiVersion: {served}`, which requires {fields}.]")
    return [context.translate(note)]
