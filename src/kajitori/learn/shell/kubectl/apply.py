"""The commands that write whole manifests: `kubectl apply`, `create -f` and `replace`."""

from contextlib import suppress
from typing import Any

import orjson

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.meta import Object, annotations_of, is_deleting, name_of
from kajitori.api.values.go_text import quoted
from kajitori.api.well_known import ANNOTATION_LAST_APPLIED
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.delete import remove, wait_until_gone
from kajitori.learn.shell.kubectl.differences import patched, three_way
from kajitori.learn.shell.kubectl.errors import Error, from_source
from kajitori.learn.shell.kubectl.printing import as_list, json_text
from kajitori.learn.shell.kubectl.targets import from_files


async def _manifests(k: Kubectl) -> list[Target]:
    if k.flags.words:
        raise k.usage(f"Unexpected args: [{' '.join(k.flags.words)}]")
    if "filename" not in k.flags:
        raise Error("must specify one of -f and -k")
    if not (targets := await from_files(k)) and not k.errors:
        raise Error(f"no objects passed to {k.name}")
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


async def _apply(k: Kubectl, target: Target) -> str:
    if not target.name and (prefix := target.obj["metadata"].get("generateName")):
        raise Error(f"from {prefix}: cannot use generate name with apply")
    wanted, retrieving = (
        _annotated(target.obj),
        f"retrieving current configuration of:\n{_info(target)}\nfrom server for:",
    )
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
    if not (last := annotations_of(current).get(ANNOTATION_LAST_APPLIED)):
        k.note(
            f"Warning: resource {target.kind.plural}/{target.name} is missing the "
            f"{ANNOTATION_LAST_APPLIED} annotation which is "
            "required by kubectl apply. kubectl apply should only be used on resources created declaratively by either "
            "kubectl create --save-config or kubectl apply. The missing annotation will be patched automatically."
        )
    try:
        patch, media_type = three_way(target.kind, orjson.loads(last or "{}"), wanted, current)
    except orjson.JSONDecodeError:
        raise Error(
            f"the annotation {ANNOTATION_LAST_APPLIED} of {target} is not JSON: remove it with kubectl annotate"
        ) from None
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


def _annotated(obj: Object) -> Object:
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
            target.obj = _annotated(target.obj) if k.flags.is_on("save-config") else target.obj
            await _create(k, target)
            k.report(target, "created")


async def replace(k: Kubectl) -> None:
    targets, is_forced = await _manifests(k), k.flags.is_on("force")
    if not all(each.name for each in targets):
        raise Error("resource name may not be empty")
    if is_forced:
        if k.dry_run:
            raise Error("--dry-run can not be used when --force is set")
        deleted = []
        for target in targets:
            with suppress(NotFound):
                deleted.append(await remove(k, target, {"propagationPolicy": "Background"}))
        await wait_until_gone(k, deleted)
    for target in targets:
        with k.continuing():
            if is_forced:
                await _create(k, target)
            elif k.dry_run != "client":
                await _replace(k, target)
            k.report(target, "replaced")


async def _replace(k: Kubectl, target: Target) -> None:
    metadata = target.obj["metadata"]
    try:
        if not metadata.get("resourceVersion"):
            metadata["resourceVersion"] = (await k.read(target.path()))["metadata"]["resourceVersion"]
        obj = _annotated(target.obj) if ANNOTATION_LAST_APPLIED in annotations_of(target.obj) else target.obj
        target.obj = await k.write("PUT", target.path(), obj, fieldValidation=k.validation)
    except StatusError as error:
        raise from_source(error, "replacing", target.source) from None
