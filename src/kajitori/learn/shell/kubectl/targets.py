"""Finds the objects that a command line names: `pods`, `pod a b`, `pod/a svc/b`, `-l` and `-f`."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any

from kajitori.api.columns.cells import at
from kajitori.api.errors import NotFound, StatusError
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.api.resource import Resource
from kajitori.api.selectors.label_query import parse_label_selector
from kajitori.api.values.go_text import quoted
from kajitori.kit.translations import Message
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.errors import Error, joined
from kajitori.learn.shell.kubectl.kustomize import build
from kajitori.learn.shell.kubectl.outdated import explain_version
from kajitori.learn.shell.kubectl.sources import list_sources, parse_documents, read_source

_MIRROR_POD = re.compile(r"(kube-(?:apiserver|controller-manager|scheduler)-)(.+)")
"""Its name ends with that of its node."""
_NO_RESOURCE = """You must provide one or more resources by argument or filename.
Example resource specifications include:
   '-f rsrc.yaml'
   '--filename=rsrc.json'
   '<resource> <name>'
   '<resource>'"""
_TYPE_AND_SLASH = (
    "there is no need to specify a resource type as a separate argument when passing arguments in resource/name form "
    "(e.g. 'kubectl get resource/<resource_name>' instead of 'kubectl get resource resource/<resource_name>'"
)


def selectors(k: Kubectl) -> dict[str, str]:
    return {"labelSelector": k.flags.text("selector"), "fieldSelector": k.flags.text("field-selector")}


async def select(k: Kubectl, words: Sequence[str], *, lists: bool = False, fetch: bool = True) -> list[Target]:
    """The objects that exist; the others are added to `k.errors`. With `lists`, a bare kind means all its objects."""
    found: list[Target] = []
    for target in await queries(k, words, lists=lists):
        with k.continuing():
            if not target.name:
                found += listed(target.kind, (await read(k, target)).get("items"))
            else:
                found.append(replace(target, obj=await read(k, target)) if fetch else target)
    return found


def listed(kind: Resource, items: list[Object] | None) -> list[Target]:
    typed = {"apiVersion": kind.api_version, "kind": kind.kind}
    return [Target(kind, name_of(each), namespace_of(each), typed | each) for each in items or ()]


async def read(k: Kubectl, target: Target, accept: str = "application/json", **query: Any) -> Object:
    if (subresource := k.flags.text("subresource")) not in ("", "status", "scale", "resize"):
        raise Error(f"invalid subresource value: {quoted(subresource)}. Must be one of [status scale resize]")
    if subresource and not target.name:
        raise Error(Message("--subresource without a name is not available here"))
    try:
        return await k.read(target.path(subresource), accept, **query, **({} if target.name else selectors(k)))
    except NotFound:
        if target.name and target.namespace not in ("", "default"):
            try:
                await k.read(f"/api/v1/namespaces/{target.namespace}")
            except StatusError as error:
                if isinstance(error, NotFound):
                    raise
        raise
    except StatusError as error:
        if target.name or error.status_code != 400:
            raise
        kind, (labels, fields) = target.kind, map(quoted, selectors(k).values())
        message = f'Unable to find "{kind.group}/{kind.version}, Resource={kind.plural}" that match label selector '
        message += f"{labels}, field selector {fields}: {error}"
        raise StatusError.from_status(error.status() | {"message": message}) from None


async def queries(k: Kubectl, words: Sequence[str], *, lists: bool = False) -> list[Target]:
    """The objects and collections to read."""
    if k.flags.is_on("all") and k.flags.text("selector"):
        raise Error("setting 'all' parameter but found a non empty selector. ")
    if k.has_manifests:
        if words:
            raise Error(
                "when paths, URLs, or stdin is provided as input, you may not specify resource arguments as well"
            )
        k.reject_with("-f", "all", "field-selector")
        return [_checked(each) for each in await from_files(k)]
    selects = k.flags.is_on("all") or any(selectors(k).values())
    if not words:
        raise Error("at least one resource must be specified to use a selector" if selects else _NO_RESOURCE)
    if any("/" in word for word in words):
        pairs = [_pair(word) for word in words]
        if selects:
            raise Error("selectors and the all flag cannot be used when passing resource/name arguments")
        return [_named(k, await k.kind(kind), name) for kind, name in pairs]
    kinds = [kind for word in dict.fromkeys(words[0].split(",")) if word for kind in await _kinds(k, word)]
    if words[1:] and selects:
        raise Error("name cannot be provided when a selector is specified")
    if words[1:] and len(kinds) > 1 and "," not in words[0]:
        raise Error("you must specify only one resource")
    if words[1:]:
        return [_named(k, kind, name) for kind in kinds for name in words[1:]]
    if not (selects or lists):
        raise Error("resource(s) were provided, but no name was specified")
    return [Target(kind, "", k.namespace * (kind.namespaced and not k.all_namespaces)) for kind in dict.fromkeys(kinds)]


async def _kinds(k: Kubectl, word: str) -> list[Resource]:
    category: dict[str, Resource] = {}
    for each in await k.kinds():
        if word in each.categories:
            category.setdefault(each.qualified_name, each)
    return list(category.values()) or [await k.kind(word)]


def _pair(word: str) -> tuple[str, str]:
    kind, slash, name = word.partition("/")
    if not slash:
        raise Error(_TYPE_AND_SLASH)
    if "/" in name:
        raise Error("arguments in resource/name form may not have more than one slash")
    if not kind or not name or "," in kind:
        raise Error("arguments in resource/name form must have a single resource and name")
    return kind, name


def _named(k: Kubectl, kind: Resource, name: str) -> Target:
    if kind.namespaced and k.all_namespaces:
        raise Error("a resource cannot be retrieved by name across all namespaces")
    if kind.qualified_name == "nodes":
        name = _resolve_node(k, name)
    elif (kind.qualified_name, k.namespace) == ("pods", "kube-system") and (mirror := _MIRROR_POD.fullmatch(name)):
        name = mirror[1] + _resolve_node(k, mirror[2])
    return _checked(Target(kind, name, k.namespace * kind.namespaced))


def _resolve_node(k: Kubectl, name: str) -> str:
    context = k.call.context
    own = context.containers.node_named(name) if context.containers else name
    if own != name:
        k.note(context.translate(Message(t"[Here, the node {name} is {own}.]")))
    return own


def _checked(target: Target) -> Target:
    """Without a name, a request would address the whole collection."""
    if not target.name:
        raise Error("resource name may not be empty")
    if target.name in (".", ".."):
        raise Error(f"invalid resource name {quoted(target.name)}: [may not be '{target.name}']")
    return target


async def from_files(k: Kubectl) -> list[Target]:
    """The objects of `-f` or `-k`. Documents with errors are added to `k.errors`."""
    sources: list[tuple[str, Iterable[Any]]] = []
    if "kustomize" in k.flags:
        if "filename" in k.flags:
            raise Error("only one of -f or -k can be specified")
        if re.match(r"https?://|git@|github\.com/", k.flags.text("kustomize")):
            raise Error(Message("-k with a URL is not available here"))
        sources.append((k.flags.text("kustomize"), await build(k, k.flags.text("kustomize"))))
    for name in list_sources(k):
        source = "STDIN" if name == "-" else name
        sources.append((source, parse_documents(k, await read_source(k, name), source)))
    found: list[Target] = []
    for source, documents in sources:
        with k.continuing():
            for document in documents:
                with k.continuing():
                    found.append(await _of_document(k, document, source))
    wanted = parse_label_selector(k.flags.text("selector"))
    return [each for each in found if wanted.matches(each.obj["metadata"].get("labels"))]


async def _of_document(k: Kubectl, obj: Any, source: str) -> Target:
    if problem := _problem(obj):
        raise Error(
            f"error validating {quoted(source)}: error validating data: {problem}; "
            "if you choose to ignore these errors, turn validation off with --validate=false"
        )
    metadata = obj["metadata"] = obj.get("metadata") or {}
    if problem := _metadata_problem(metadata):
        raise Error(f"unable to decode {quoted(source)}: json: cannot unmarshal {problem}")
    name, own = metadata.get("name") or "", metadata.get("namespace") or ""
    if (kind := await k.kind_of(obj)) is None:
        k.hints += (each for each in explain_version(k.call.context, obj, await k.kinds()) if each not in k.hints)
        raise Error(
            f"resource mapping not found for name: {quoted(name)} namespace: {quoted(own)} from {quoted(source)}: "
            f"no matches for kind {quoted(obj['kind'])} in version {quoted(obj['apiVersion'])}\n"
            "ensure CRDs are installed first"
        )
    if not kind.namespaced:
        metadata.pop("namespace", None)
        return Target(kind, name, "", obj, source)
    if own and own != k.flags.text("namespace", own):
        raise Error(
            f"the namespace from the provided object {quoted(own)} does not match the namespace "
            f"{quoted(k.namespace)}. You must pass '--namespace={own}' to perform this operation."
        )
    if not re.fullmatch(r"[\w-]*", own, re.ASCII):
        raise Error(f"invalid namespace {quoted(own)}: it may have only letters, digits and '-'")
    metadata["namespace"] = own or k.namespace
    return Target(kind, name, metadata["namespace"], obj, source)


def _problem(obj: Any) -> str | None:
    if not isinstance(obj, dict):
        return "invalid object to validate"
    fields = [each for each in ("apiVersion", "kind") if not isinstance(obj.get(each), str)]
    problems = [f"{each} not set" if obj.get(each) is None else f"{each} isn't string type" for each in fields]
    return joined(problems) if problems else None


def _metadata_problem(metadata: Any) -> str | None:
    checks: list[tuple[str, Any, type, str]] = [("", metadata, dict, "v1.ObjectMeta")]
    checks += [(f".{name}", at(metadata, name), str, "string") for name in ("name", "namespace")]
    for name in ("labels", "annotations"):
        checks.append((f".{name}", found := at(metadata, name), dict, "map[string]string"))
        checks += [(f".{name}", each, str, "string") for each in (found.values() if isinstance(found, dict) else ())]
    for path, value, wanted, go_type in checks:
        if value is not None and not isinstance(value, wanted):
            given = {str: "string", bool: "bool", list: "array", dict: "object"}.get(type(value), "number")
            owner = "ObjectMeta" if path else "metadataOnlyObject"
            return f"{given} into Go struct field {owner}.metadata{path} of type {go_type}"
    return None
