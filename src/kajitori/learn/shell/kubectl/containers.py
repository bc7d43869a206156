"""`kubectl set image`, `set resources` and `set env`."""

import re
from collections.abc import Callable
from copy import deepcopy
from fnmatch import fnmatchcase
from functools import partial

from kajitori.api.columns.cells import at
from kajitori.api.meta import Object, name_of
from kajitori.api.values import quantity
from kajitori.api.values.go_text import quoted
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.edits import edit, record_cause, resources_and_pairs
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.targets import select


class _NoTemplate(Exception):
    """The message lacks the object's name."""


def _pod_spec(obj: Object) -> Object:
    spec: Object = (
        at(obj, "spec.template.spec") or at(obj, "spec.jobTemplate.spec.template.spec") or at(obj, "spec", {})
    )
    if "containers" not in spec:
        raise _NoTemplate(f"the object is not a pod or does not have a pod template: *v1.{obj['kind']}")
    return spec


def _containers(obj: Object, pattern: str = "*") -> list[Object]:
    spec = _pod_spec(obj)
    return [
        each for each in (*spec.get("initContainers", ()), *spec["containers"]) if fnmatchcase(each["name"], pattern)
    ]


async def _update(k: Kubectl, targets: list[Target], what: str, change: Callable[[Object], None]) -> None:
    for target in targets:
        try:
            with k.continuing():
                if await edit(
                    k, target, change, f"failed to patch {what} update to pod template{':' * (what != 'resources')}"
                ):
                    k.report(target, "resource requirements updated" if what == "resources" else f"{what} updated")
        except _NoTemplate as error:
            k.errors.append(Error(f"{target.kind.plural}/{target.name} {error}"))


async def image(k: Kubectl) -> None:
    words, pairs = resources_and_pairs(k.flags.words, "image")
    if invalid := [pair for pair in pairs if "=" not in pair]:
        raise Error(f"invalid image format: {', '.join(invalid)}")
    if not words and not k.has_manifests:
        raise Error("one or more resources must be specified as <resource> <name> or <resource>/<name>")
    images, targets = dict(pair.split("=", 1) for pair in pairs), await select(k, words)
    if not images and not k.errors:
        raise Error("at least one image update is required")
    if "*" in images and len(images) > 1:
        raise Error(
            "all containers are already specified by *, but saw more than one container_name=container_image pairs"
        )

    def change(obj: Object) -> None:
        record_cause(k, obj)
        for name, wanted in images.items():
            if not (found := [each for each in _containers(obj) if name in ("*", each["name"])]):
                k.errors.append(Error(f"error: unable to find container named {quoted(name)}"))
            for container in found:
                container["image"] = wanted

    await _update(k, targets, "image", change)


async def resources(k: Kubectl) -> None:
    wanted = {
        side: dict(map(parse_amount, k.flags.listed(side))) for side in ("limits", "requests") if k.flags.text(side)
    }
    if not wanted:
        raise Error("you must specify an update to requests or limits (in the form of --requests/--limits)")
    pattern = k.flags.text("containers", "*")

    def change(obj: Object) -> None:
        if not (found := _containers(obj, pattern)):
            raise Error(f"error: unable to find container named {pattern}")
        for container in found:
            for side, amounts in wanted.items():
                container.setdefault("resources", {}).setdefault(side, {}).update(amounts)

    await _update(k, await select(k, k.flags.words), "resources", change)


def parse_amount(text: str) -> tuple[str, str]:
    if text.count("=") != 1:
        raise Error(f"Invalid argument syntax {text}, expected <resource>=<value>")
    name, _, amount = text.partition("=")
    try:
        return name, quantity.canonical(amount)
    except ValueError as error:
        raise Error(str(error)) from None


async def service_account(k: Kubectl) -> None:
    if not k.flags.words:
        raise Error("serviceaccount is required")
    *words, name = k.flags.words
    await _update(
        k, await select(k, words), "serviceaccount", lambda obj: _pod_spec(obj).update(serviceAccountName=name)
    )


async def _import_variables(k: Kubectl) -> dict[str, Object]:
    variables = {}
    for source in await select(k, k.flags.every("from")) if "from" in k.flags else ():
        if not (reference := {"ConfigMap": "configMapKeyRef", "Secret": "secretKeyRef"}.get(source.kind.kind)):
            raise Error("unsupported resource specified in --from")
        keys = set(source.obj.get("data") or ())
        for key in sorted(keys.intersection(k.flags.listed("keys") or keys)):
            if (name := re.sub("[^a-zA-Z0-9_]", "_", key).upper()) != key:
                k.warn(f"key {key} transferred to {name}")
            variables[name] = {"valueFrom": {reference: {"name": source.name, "key": key}}}
    return variables


def _describe_variable(variable: Object) -> str:
    for kind, source in variable.get("valueFrom", {}).items():
        if kind == "fieldRef":
            return f"# {variable['name']} from field path {source['fieldPath']}"
        if kind == "resourceFieldRef":
            return f"# {variable['name']} from resource field {source['resource']}"
        return (
            f"# {variable['name']} from {kind.removesuffix('KeyRef').lower()} {source.get('name')}, key {source['key']}"
        )
    return f"{variable['name']}={variable.get('value', '')}"


def _list_variables(k: Kubectl, change: Callable[[Object], None], obj: Object) -> None:
    change(obj := deepcopy(obj))
    for container in _containers(obj, k.flags.text("containers", "*")):
        k.say(f"# {obj['kind']} {name_of(obj)}, container {container['name']}")
        for variable in container.get("env", ()):
            k.say(_describe_variable(variable))


async def env(k: Kubectl) -> None:
    words, pairs = resources_and_pairs(k.flags.words, "environment")
    pairs, pattern = [*k.flags.every("env"), *pairs], k.flags.text("containers", "*")
    if not words and not k.has_manifests:
        raise Error("one or more resources must be specified as <resource> <name> or <resource>/<name>")
    if invalid := [pair for pair in pairs if "=" not in pair and not pair.endswith("-")]:
        raise Error(f"environment variables must be of the form key=value, but is {quoted(invalid[0])}")
    removed = [pair[:-1] for pair in pairs if "=" not in pair]
    given = [pair.partition("=") for pair in pairs if "=" in pair]
    wanted: dict[str, Object] = {name: {"value": value} if value else {} for name, _, value in given}
    wanted = {k.flags.text("prefix") + name: value for name, value in (wanted | await _import_variables(k)).items()}
    if "keys" in k.flags and "from" not in k.flags:
        raise Error("when specifying --keys, a configmap or secret must be provided with --from")
    if not (wanted or removed or k.errors or k.flags.is_on("list")):
        raise Error("at least one environment variable must be provided")

    def change(obj: Object) -> None:
        if not (found := _containers(obj, pattern)):
            k.note(f"Warning: {obj['kind']}/{name_of(obj)} does not have any containers matching {quoted(pattern)}")
        for container in found:
            variables = {each["name"]: each for each in container.pop("env", ())}
            variables |= {name: {"name": name, **value} for name, value in wanted.items()}
            if kept := [each for name, each in variables.items() if name not in removed]:
                container["env"] = kept

    targets = [] if k.errors else await select(k, words)
    await _update(k, targets, "env", partial(_list_variables, k, change) if k.flags.is_on("list") else change)
