"""The commands that write whole manifests: `kubectl apply`, `create -f` and `replace`."""

from contextlib import suppress
from difflib import unified_diff
from typing import Any

import orjson

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.meta import Object, annotations_of, is_deleting, name_of
from kajitori.api.values.go_text import quoted
from kajitori.api.well_known import ANNOTATION_LAST_APPLIED
from kajitori.learn.shell.call import Failure
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.delete import remove, wait_until_gone
from kajitori.learn.shell.kubectl.differences import patched, three_way
from kajitori.learn.shell.kubectl.edits import record_cause
from kajitori.learn.shell.kubectl.errors import Error, from_source
from kajitori.learn.shell.kubectl.printing import as_list, as_printed, json_text
from kajitori.learn.shell.kubectl.targets import from_files, select
from kajitori.learn.shell.kubectl.yaml_text import yaml_text


async def _manifests(k: Kubectl) -> list[Target]:
    if k.flags.words:
        raise k.usage(f"Unexpected args: [{' '.join(k.flags.words)}]")
    if not k.has_manifests:
        raise Error("must specify one of -f and -k")
    if not (targets := await from_files(k)) and not k.errors:
        raise Error(f"no objects passed to {k.name}")
    for target in targets:
        record_cause(k, target.obj)
    return targets


async def apply(k: Kubectl) -> None:
    done: list[Object] = []
    for target in await _manifests(k):
        with k.continuing():
            operation = await _apply(k, target)
            done.append(target.obj)
            if not k.printer:
                k.report(target, operation)
    if k.printer and done and not k.errors:
        k.call.out(k.printer(done[0] if len(done) == 1 else as_list(done, {})))


async def diff(k: Kubectl) -> None:
    k.dry_run = "server"
    lines: list[str] = []
    for target in await _manifests(k):
        live: Object = {}
        with suppress(NotFound):
            live = await k.read(target.path())
        await _apply(k, target)
        kind = target.kind
        if kind.qualified_name == "secrets":
            _mask_data(live.get("data", {}), target.obj.get("data", {}))
        name = f"{kind.group}.{kind.version}.{kind.kind}.{target.namespace}.{target.name}".lstrip(".")
        if changes := list(unified_diff(_diff_lines(live), _diff_lines(target.obj), f"LIVE/{name}", f"MERGED/{name}")):
            lines += f"diff -u -N LIVE/{name} MERGED/{name}\n", *changes
    k.call.out("".join(lines))
    if lines and not k.errors:
        raise Failure("")


def _mask_data(before: Object, after: Object) -> None:
    changed = {key for key in before.keys() & after.keys() if before[key] != after[key]}
    for data, when in ((before, "before"), (after, "after")):
        data.update({key: f"*** ({when})" if key in changed else "***" for key in data})


def _diff_lines(obj: Object) -> list[str]:
    if obj.get("kind") == "Secret":  # the annotation repeats its data
        obj["metadata"].get("annotations", {}).pop(ANNOTATION_LAST_APPLIED, None)
    return yaml_text(as_printed(obj)).splitlines(keepends=True) if obj else []


async def view_last_applied(k: Kubectl) -> None:
    for target in await select(k, k.flags.words, lists=True):
        if not (last := _last_applied(target, target.obj)):
            raise Error(f"no last-applied-configuration annotation found on resource: {target.name}")
        k.call.out(json_text(last, 2) + "\n" if k.flags.text("output") == "json" else (k.printer or yaml_text)(last))


def _last_applied(target: Target, current: Object) -> Object:
    try:
        return dict(orjson.loads(annotations_of(current).get(ANNOTATION_LAST_APPLIED) or "{}"))
    except ValueError, TypeError:
        raise Error(
            f"the annotation {ANNOTATION_LAST_APPLIED} of {target} is not JSON: remove it with kubectl annotate"
        ) from None


async def _apply(k: Kubectl, target: Target) -> str:
    if not k.flags.is_on("server-side"):
        if k.flags.is_on("force-conflicts"):
            raise Error("--force-conflicts only works with --server-side")
        return await _apply_on_client(k, target)
    if k.dry_run == "client":
        raise Error("--dry-run=client doesn't work with --server-side (did you mean --dry-run=server instead?)")
    k.manager = "kubectl"
    query = {"force": str(k.flags.is_on("force-conflicts")).lower(), "fieldValidation": k.validation}
    target.obj = await k.write("PATCH", target.path(), target.obj, "application/apply-patch+yaml", **query)
    return "serverside-applied"


async def _apply_on_client(k: Kubectl, target: Target) -> str:
    if not target.name and (prefix := target.obj["metadata"].get("generateName")):
        raise Error(f"from {prefix}: cannot use generate name with apply")
    wanted = target.obj if k.name == "diff" else with_last_applied(target.obj)
    retrieving = f"retrieving current configuration of:\n{_info(target)}\nfrom server for:"
    if not target.name:
        raise Error(f"error when {retrieving} {quoted(target.source)}: resource name may not be empty")
    try:
        current = await k.read(target.path())
    except NotFound:
        target.obj = _without_nulls(wanted)
        await _create(k, target)
        return "created"
    except StatusError as error:
        raise from_source(error, retrieving, target.source) from None
    if not (last := _last_applied(target, current)) and k.name == "apply":
        k.note(
            f"Warning: resource {target.kind.plural}/{target.name} is missing the "
            f"{ANNOTATION_LAST_APPLIED} annotation which is "
            "required by kubectl apply. kubectl apply should only be used on resources created declaratively by either "
            "kubectl create --save-config or kubectl apply. The missing annotation will be patched automatically."
        )
    if k.name == "diff" and last:
        wanted["metadata"]["annotations"] = dict(annotations_of(wanted))
    patch, media_type = three_way(target.kind, last, wanted, current)
    try:
        if not patch or k.dry_run == "client":
            target.obj = patched(target.kind, current, patch, media_type)
        else:
            target.obj = await k.write("PATCH", target.path(), patch, media_type, fieldValidation=k.validation)
    except StatusError as error:
        raise from_source(
            error, f"applying patch:\n{json_text(patch)}\nto:\n{_info(target)}\nfor:", target.source
        ) from None
    if is_deleting(target.obj):
        k.note(f"Warning: Detected changes to resource {target.name} which is currently being deleted.")
    return "configured" if patch else "unchanged"


def _info(target: Target) -> str:
    kind = target.kind
    return (
        f'Resource: "{kind.group}/{kind.version}, Resource={kind.plural}", '
        f'GroupVersionKind: "{kind.group}/{kind.version}, Kind={kind.kind}"\n'
        f"Name: {quoted(target.name)}, Namespace: {quoted(target.namespace)}"
    )


def with_last_applied(obj: Object) -> Object:
    """The object with a copy of itself in an annotation, from which the next apply learns which fields to remove."""
    others = {key: value for key, value in annotations_of(obj).items() if key != ANNOTATION_LAST_APPLIED}
    text = json_text(obj | {"metadata": obj["metadata"] | {"annotations": others}}) + "\n"
    return obj | {"metadata": obj["metadata"] | {"annotations": others | {ANNOTATION_LAST_APPLIED: text}}}


def _without_nulls(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _without_nulls(each) for key, each in value.items() if each is not None}
    return [_without_nulls(each) for each in value] if isinstance(value, list) else value


async def _create(k: Kubectl, target: Target) -> None:
    if k.dry_run != "client":
        target.obj["metadata"].pop("resourceVersion", None)
        try:
            target.obj = await k.write("POST", target.collection, target.obj, fieldValidation=k.validation)
        except StatusError as error:
            raise from_source(error, "creating", target.source) from None
        target.name = name_of(target.obj)


async def create(k: Kubectl) -> None:
    for target in await _manifests(k):
        with k.continuing():
            target.obj = with_last_applied(target.obj) if k.flags.is_on("save-config") else target.obj
            await _create(k, target)
            k.report(target, "created")


async def replace(k: Kubectl) -> None:
    targets, is_forced = await _manifests(k), k.flags.is_on("force")
    if not all(each.name for each in targets):
        raise Error("resource name may not be empty")
    if "grace-period" in k.flags and not is_forced:
        raise Error("--grace-period must have --force specified")
    if is_forced:
        if k.dry_run:
            raise Error("--dry-run can not be used when --force is set")
        deleted = []
        options: Object = {"propagationPolicy": "Background"}
        if k.flags.number("grace-period", -1) >= 0:
            options["gracePeriodSeconds"] = k.flags.number("grace-period")
        for target in targets:
            with suppress(NotFound):
                deleted.append(await remove(k, target, options))
        await wait_until_gone(k, deleted)
    for target in targets:
        with k.continuing():
            target.obj = with_last_applied(target.obj) if k.flags.is_on("save-config") else target.obj
            if is_forced:
                await _create(k, target)
            elif k.dry_run != "client":
                await _replace(k, target)
            k.report(target, "replaced")


async def _replace(k: Kubectl, target: Target) -> None:
    obj = with_last_applied(target.obj) if ANNOTATION_LAST_APPLIED in annotations_of(target.obj) else target.obj
    try:
        if not obj["metadata"].get("resourceVersion"):
            obj["metadata"]["resourceVersion"] = (await k.read(target.path()))["metadata"]["resourceVersion"]
        target.obj = await k.write("PUT", target.path(), obj, fieldValidation=k.validation)
    except StatusError as error:
        raise from_source(error, "replacing", target.source) from None
