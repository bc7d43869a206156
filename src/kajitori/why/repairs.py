"""The changes that apply a fix. Nothing is run: `gate` turns them into a command line, or names their risk."""

import copy
import json
import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Literal, NamedTuple

from kajitori.api.kinds import apps, batch, core
from kajitori.api.meta import Object, controller_of
from kajitori.why.explanation import Ref
from kajitori.why.kinds import is_a
from kajitori.why.view import View

Edit = Callable[[Object], object]
"""Changes a copy of a document in place. It may raise LookupError if the document lacks what it is to change."""


class Command(NamedTuple):
    """A change of one object."""

    verb: Literal["create", "patch", "recreate", "delete", "restart"]
    before: Object | None = None
    after: Object | None = None

    @property
    def shown(self) -> object:
        """The document in its command line."""
        return json_patch(self.before, self.after) if self.before and self.after else self.after


def command_line(commands: Sequence[Command], program: Sequence[str]) -> str:
    """One line for a POSIX shell; none if a word could not be shown in a terminal as it is."""
    line = " && ".join(_format_command(each, program) for each in commands)
    return line if line.isprintable() else ""


def _format_command(command: Command, program: Sequence[str]) -> str:
    assert command.verb in ("create", "patch")
    document = _json(command.shown)
    if command.before is None:
        return f"{shlex.join(('printf', '%s', document))} | {shlex.join((*program, 'create', '-f', '-'))}"
    ref = Ref.of(command.before)
    target = f"{ref.kind.lower()}/{ref.name}"
    return shlex.join((*program, "patch", target, "-n", ref.namespace, "--type=json", "-p", document))


def create(document: Object) -> list[Command]:
    return [Command("create", after=document)]


def create_service_account(name: str, namespace: str) -> list[Command]:
    return create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name, "namespace": namespace}})


def delete(obj: Object) -> list[Command]:
    return [Command("delete", obj)]


def patch(obj: Object, edit: Edit) -> list[Command]:
    after = _apply(obj, edit)
    return [Command("patch", obj, after)] if after != obj else []


def recreate(obj: Object, edit: Edit) -> list[Command]:
    """For fields that are immutable."""
    return [each._replace(verb="recreate") for each in patch(obj, edit)]


def json_patch(before: Object, after: Object) -> list[Object]:
    return list(_operations("", before, after))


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
    top = await view.workload_of(pod)
    if is_a(top, apps.DEPLOYMENT):
        return [Command("restart", top)]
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
