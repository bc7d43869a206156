"""The commands that change a few fields of any object: `kubectl label`, `annotate` and `patch`."""

from collections.abc import Callable, Sequence
from copy import deepcopy
from typing import Any

from kajitori.api.errors import StatusError, UnsupportedMediaType
from kajitori.api.meta import Object, annotations_of
from kajitori.api.patch import json_patch
from kajitori.api.selectors.label_syntax import label_value_errors
from kajitori.api.values.go_text import quoted
from kajitori.api.well_known import ANNOTATION_CHANGE_CAUSE
from kajitori.api.yaml_documents import YamlError, load_yaml, yaml_error
from kajitori.learn.shell.kubectl.command import JSON_PATCH, MERGE, STRATEGIC, Kubectl, Target
from kajitori.learn.shell.kubectl.differences import patched, three_way
from kajitori.learn.shell.kubectl.errors import Error, joined
from kajitori.learn.shell.kubectl.sources import read_file
from kajitori.learn.shell.kubectl.targets import from_files, select

_PATCH_TYPES = {"json": JSON_PATCH, "merge": MERGE, "strategic": STRATEGIC}


async def edit(k: Kubectl, target: Target, change: Callable[[Object], None], failed: str = "") -> bool:
    """Sends what `change` does to the object as a patch, and returns whether there was anything."""
    change(wanted := deepcopy(target.obj))
    patch, media_type = three_way(target.kind, target.obj, wanted, target.obj)
    if wanted == target.obj:
        return False
    try:
        target.obj = wanted if k.dry_run == "client" else await k.write("PATCH", target.path(), patch, media_type)
    except StatusError as error:
        raise Error(f"{failed} {error}") if failed else error from None
    return True


def record_cause(k: Kubectl, obj: Object) -> None:
    """With `--record`, stores the command for `kubectl rollout history`."""
    if k.flags.is_on("record"):
        flags = (f"--{name}={value}" for name, values in k.flags.given.items() if name != "token" for value in values)
        cause = " ".join(("kubectl", k.name, *k.flags.words, *flags))
        obj["metadata"]["annotations"] = {**annotations_of(obj), ANNOTATION_CHANGE_CAUSE: cause}


def resources_and_pairs(words: Sequence[str], what: str, marks: str = "=") -> tuple[list[str], list[str]]:
    is_pair = [any(mark in word[1:] for mark in marks) or (word.endswith("-") and word != "-") for word in words]
    count = is_pair.index(True) if any(is_pair) else len(words)
    if not all(is_pair[count:]):
        raise Error(f"all resources must be specified before {what} changes: {words[is_pair.index(False, count)]}")
    return list(words[:count]), list(words[count:])


async def label_or_annotate(k: Kubectl) -> None:
    what = "label" if k.name == "label" else "annotation"
    words, pairs = resources_and_pairs(k.flags.words, what)
    wanted = dict(pair.split("=", 1) for pair in pairs if "=" in pair)
    removed = [pair[:-1] for pair in pairs if "=" not in pair]
    for key, value in wanted.items() if what == "label" else ():
        if "=" in value:
            raise Error(f"invalid label spec: {key}={value}")
        if errors := label_value_errors(value):
            raise Error(f"invalid label value: {quoted(f'{key}={value}')}: {';'.join(errors)}")
    if wanted.keys() & removed:
        raise Error(f"can not both modify and remove a {what} in the same command")
    if not words and not k.has_manifests:
        raise Error("one or more resources must be specified as <resource> <name> or <resource>/<name>")
    if not pairs and not k.flags.is_on("list"):
        raise Error(f"at least one {what} update is required")
    targets = await select(k, words)
    for target in targets:
        with k.continuing():
            if k.flags.is_on("list"):
                shown = (target.obj["metadata"].get(f"{what}s") or {}) | wanted
                indent = " " if targets[1:] else ""
                if indent:
                    k.say(f"Listing {what}s for {target.kind.kind}.{target.kind.group}/{target.name}:")
                k.call.out("".join(f"{indent}{key}={shown[key]}\n" for key in sorted(shown.keys() - removed)))
            else:
                k.report(target, await _set_pairs(k, target, what, wanted, removed))


async def _set_pairs(k: Kubectl, target: Target, what: str, wanted: dict[str, str], removed: list[str]) -> str:
    current = target.obj["metadata"].get(f"{what}s") or {}
    for key in removed:
        if what == "label" and key not in current and k.dry_run != "client":
            k.say(f"label {quoted(key)} not found.")
    changed = {key: value for key, value in wanted.items() if current.get(key) != value}
    taken = [key for key in changed if key in current and key != ANNOTATION_CHANGE_CAUSE]
    if taken and not k.flags.is_on("overwrite"):
        if what == "label":
            raise Error(
                joined([f"'{key}' already has a value ({current[key]}), and --overwrite is false" for key in taken])
            )
        found = "; ".join(f"'{key}' already has a value ({current[key]})" for key in taken)
        raise Error(f"--overwrite is false but found the following declared annotation(s): {found}")
    gone = {key: None for key in removed if key in current}
    patch = {"metadata": {f"{what}s": {**changed, **gone}}}
    if changed or gone:
        is_local = k.dry_run == "client"
        target.obj = (
            patched(target.kind, target.obj, patch, MERGE)
            if is_local
            else await k.write("PATCH", target.path(), patch, MERGE)
        )
    if what == "annotation":
        return "annotated"
    return "modified" if changed and gone else "labeled" if changed else "unlabeled" if gone else "not labeled"


async def patch(k: Kubectl) -> None:
    flags, is_local = k.flags, k.flags.is_on("local")
    text = await read_file(k.call, flags.text("patch-file")) if "patch-file" in flags else flags.text("patch")
    if "patch" in flags and "patch-file" in flags:
        raise Error("cannot specify --patch and --patch-file together")
    if not text:
        raise Error("must specify --patch or --patch-file containing the contents of the patch")
    if is_local and (flags.words or k.dry_run == "server"):
        raise Error("cannot specify --local and server resources")
    if (media_type := _PATCH_TYPES.get(flags.text("type", "strategic").lower())) is None:
        raise Error(f"--type must be one of [json merge strategic], not {quoted(flags.text('type'))}")
    try:
        document = load_yaml(text) if is_local or k.dry_run == "client" or text.lstrip()[:1] != "{" else text.encode()
    except YamlError as error:
        raise Error(f"unable to parse {quoted(text)}: {yaml_error(error)}") from None
    if not (targets := await (from_files(k) if is_local else select(k, flags.words))) and not k.errors:
        raise Error("no objects passed to patch")
    for target in targets:
        with k.continuing():
            before = target.obj
            target.obj = await _apply_patch(k, target, document, media_type)
            k.suffix = ""
            k.report(target, "patched (no change)" if target.obj == before else "patched")


async def _apply_patch(k: Kubectl, target: Target, document: Any, media_type: str) -> Object:
    kind = target.kind
    if k.flags.is_on("local") or k.dry_run == "client":
        obj = deepcopy(target.obj)
        return json_patch.apply(obj, document) if media_type == JSON_PATCH else patched(kind, obj, document, media_type)
    try:
        return await k.write("PATCH", target.path(k.flags.text("subresource")), document, media_type)
    except UnsupportedMediaType as error:
        raise Error(
            f"{media_type} is not supported by {kind.group}/{kind.version}, Kind={kind.kind}: {error}"
        ) from None
