"""Builds the kubectl commands that apply a fix. Nothing is run, and `gate` decides which of them are shown."""

import copy
import json
import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Literal, NamedTuple

from kajitori.api.kinds import apps, batch, core
from kajitori.api.meta import Object, controller_of
from kajitori.api.well_known import LABEL_JOB_CONTROLLER_UID
from kajitori.why.explanation import Ref
from kajitori.why.kinds import is_a, is_custom
from kajitori.why.view import View

Edit = Callable[[Object], object]
"""Changes a copy of a document in place. It may raise LookupError if the document lacks what it is to change."""
_JOB_LABELS = ("controller-uid", LABEL_JOB_CONTROLLER_UID)


class Command(NamedTuple):
    """A pipeline of kubectl calls, each given by its arguments. `stdin` goes to the first.

    The other fields describe its effect for the gate. `shown` has the values that the command line contains."""

    calls: Sequence[Sequence[str]]
    stdin: str = ""
    verb: Literal["", "create", "patch", "recreate", "delete", "restart"] = ""
    before: Object | None = None
    after: Object | None = None
    shown: object = None


def command_line(commands: Sequence[Command], program: Sequence[str]) -> str:
    """One line for a POSIX shell; none if a word could not be shown in a terminal as it is."""
    pipelines = [
        [*([("printf", "%s", each.stdin)] if each.stdin else []), *((*program, *call) for call in each.calls)]
        for each in commands
    ]
    line = " && ".join(" | ".join(map(shlex.join, pipeline)) for pipeline in pipelines)
    return line if line.isprintable() else ""


def address(obj: Object) -> tuple[str, ...]:
    """The arguments that name an object."""
    ref = Ref.of(obj)
    kind = f"{ref.kind.lower()}.{ref.group}" if is_custom(ref.group) else ref.kind.lower()
    return f"{kind}/{ref.name}", *(("-n", ref.namespace) if ref.namespace else ())


def create(document: Object) -> list[Command]:
    return [Command([("create", "-f", "-")], _json(document), "create", after=document, shown=document)]


def create_service_account(name: str, namespace: str) -> list[Command]:
    account = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name, "namespace": namespace}}
    return [Command([("create", "serviceaccount", name, "-n", namespace)], verb="create", after=account)]


def delete(obj: Object) -> list[Command]:
    return [Command([("delete", *address(obj), "--wait=false")], verb="delete", before=obj)]


def roll_out(workload: Object) -> list[Command]:
    return [Command([("rollout", "restart", *address(workload))], verb="restart", before=workload)]


def patch(obj: Object, edit: Edit) -> list[Command]:
    after = _apply(obj, edit)
    operations = list(_operations("", obj, after))
    call = ("patch", *address(obj), "--type=json", "-p", _json(operations))
    return [Command([call], verb="patch", before=obj, after=after, shown=operations)] if operations else []


def recreate(obj: Object, edit: Edit) -> list[Command]:
    """For fields that are immutable. The command fails if the object has been replaced or has changed its phase."""

    def for_creation(changed: Object) -> None:
        edit(changed)
        if is_a(obj, batch.JOB) and not obj["spec"].get("manualSelector"):
            del changed["spec"]["selector"]
            for holder in (changed, changed["spec"]["template"]):
                for label in _JOB_LABELS:
                    (holder["metadata"].get("labels") or {}).pop(label, None)

    if not (patches := patch(obj, edit)):
        return []
    seen = {"/metadata/uid": obj["metadata"].get("uid"), "/status/phase": (obj.get("status") or {}).get("phase")}
    guards = [{"op": "test", "path": path, "value": value} for path, value in seen.items() if value]
    operations = _json([*guards, *_operations("", obj, _apply(obj, for_creation))])
    changing = ("patch", "--local", "-f", "-", "-o", "json", "--type=json", "-p", operations)
    calls = [("get", *address(obj), "-o", "json"), changing, ("replace", "--force", "-f", "-")]
    return [patches[0]._replace(calls=calls, verb="recreate")]


def template_of(obj: Object) -> Object:
    """The pod template of a workload; a pod is its own."""
    if is_a(obj, core.POD):
        return obj
    spec: Object = obj["spec"]["jobTemplate"]["spec"] if is_a(obj, batch.CRON_JOB) else obj["spec"]
    template: Object = spec.get("template") or {"spec": {"containers": []}}
    return template if "metadata" in template else {"metadata": {}, **template}


async def edit_pods(view: View, obj: Object, edit: Edit) -> list[Command]:
    """Changes the pod spec where it comes from. `obj` is a pod or a workload."""
    owners = await view.owners(obj)
    top = owners[-1]
    change = recreate if is_a(top, core.POD, batch.JOB) else patch
    commands = change(top, lambda changed: edit(template_of(changed)["spec"]))
    is_rolling = is_a(top, apps.DEPLOYMENT, apps.DAEMON_SET) and not is_updated_on_delete(top)
    if commands and change is patch and len(owners) > 1 and not is_rolling:
        commands += delete(owners[-2])
    return commands


async def restart(view: View, pod: Object) -> list[Command]:
    top = (await view.owners(pod))[-1]
    if is_a(top, apps.DEPLOYMENT):
        return roll_out(top)
    return delete(pod) if controller_of(pod) else []


def is_updated_on_delete(workload: Object) -> bool:
    return (workload["spec"].get("updateStrategy") or {}).get("type") == "OnDelete"


def put(document: Object, path: str, value: object) -> None:
    """Sets a field like `resources.limits`, and creates its parents."""
    *parents, last = path.split(".")
    for name in parents:
        document[name] = document.get(name) or {}
        document = document[name]
    document[last] = value


def _apply(obj: Object, edit: Edit) -> Object:
    with suppress(LookupError):
        edit(changed := copy.deepcopy(obj))
        return changed
    return obj


def _operations(path: str, old: Any, new: Any) -> Iterator[Object]:
    """A JSON patch (RFC 6902)."""
    if old == new:
        return
    if isinstance(old, dict) and isinstance(new, dict):
        for name in {**old, **new}:
            below = f"{path}/{name.replace('~', '~0').replace('/', '~1')}"
            if name not in new:
                yield {"op": "remove", "path": below}
            elif name not in old:
                yield {"op": "add", "path": below, "value": new[name]}
            else:
                yield from _operations(below, old[name], new[name])
    elif isinstance(old, list) and isinstance(new, list) and len(old) <= len(new):
        for index, item in enumerate(old):
            yield from _operations(f"{path}/{index}", item, new[index])
        yield from ({"op": "add", "path": f"{path}/-", "value": item} for item in new[len(old) :])
    else:
        yield {"op": "replace", "path": path, "value": new}


def _json(value: object) -> str:
    """ASCII only, so that no text in it can control a terminal."""
    return json.dumps(value, separators=(",", ":"))


def create_headless_service(name: str, namespace: str, selector: Mapping[str, str]) -> list[Command]:
    metadata, spec = {"name": name, "namespace": namespace}, {"clusterIP": "None", "selector": selector}
    return create({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
