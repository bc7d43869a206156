"""The part of Kustomize that tutorials use. Any other field of a kustomization is rejected."""

import hashlib
import posixpath
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from kajitori.api.columns.cells import at
from kajitori.api.meta import Object, name_of
from kajitori.api.patch import json_patch
from kajitori.kit.translations import Message
from kajitori.learn.shell.kubectl.command import MERGE, STRATEGIC, Kubectl
from kajitori.learn.shell.kubectl.data import collect_data, encode_data, read_pairs
from kajitori.learn.shell.kubectl.differences import definition, patched
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.printing import json_text
from kajitori.learn.shell.kubectl.sources import is_url, parse_documents, read_source
from kajitori.learn.shell.kubectl.yaml_text import yaml_text

DIRECTORIES_MAX = 100
_FILES = ("kustomization.yaml", "kustomization.yml", "Kustomization")
_FIELDS = """apiVersion kind resources bases namespace namePrefix nameSuffix labels commonLabels commonAnnotations
images replicas patches patchesStrategicMerge configMapGenerator secretGenerator generatorOptions"""
_FIRST_KINDS = """Namespace ResourceQuota StorageClass CustomResourceDefinition ServiceAccount Role ClusterRole
RoleBinding ClusterRoleBinding ConfigMap Secret Endpoints Service LimitRange PriorityClass PersistentVolume
PersistentVolumeClaim Deployment StatefulSet CronJob PodDisruptionBudget"""
_ORDER = {kind: place for place, kind in enumerate(_FIRST_KINDS.split())}
_REFERENCES = {
    **dict.fromkeys(("configMap", "configMapRef", "configMapKeyRef"), "ConfigMap"),
    **dict.fromkeys(("secret", "secretRef", "secretKeyRef", "imagePullSecrets", "secretName"), "Secret"),
    **dict.fromkeys(("service", "serviceName"), "Service"),
    "claimName": "PersistentVolumeClaim",
    "volumeName": "PersistentVolume",
    "serviceAccountName": "ServiceAccount",
    "storageClassName": "StorageClass",
    "priorityClassName": "PriorityClass",
}
"""The kind that a field names, either itself or in its `name`."""
_WORKLOADS = ("Deployment", "ReplicaSet", "DaemonSet", "StatefulSet")


@dataclass(slots=True)
class _Item:
    obj: Object
    needs_hash: bool = False
    former_names: list[str] = field(default_factory=list)

    def is_named(self, name: str) -> bool:
        return name in (name_of(self.obj), *self.former_names)

    def rename(self, name: str) -> None:
        self.former_names.append(name_of(self.obj))
        self.obj["metadata"]["name"] = name


async def show(k: Kubectl) -> None:
    if k.flags.words[1:]:
        raise Error("specify one path to kustomization.yaml")
    k.call.out("---\n".join(map(yaml_text, await build(k, "".join(k.flags.words) or "."))))


async def build(k: Kubectl, directory: str) -> list[Object]:
    """Raises Error."""
    try:
        items = await _accumulate(k, directory, [])
        for item in items:
            if item.needs_hash:
                item.rename(f"{name_of(item.obj)}-{_hash_data(item.obj)}")
        _update_references(items)
        return sorted((each.obj for each in items), key=_sort_key)
    except KeyError as error:
        raise Error(f"invalid Kustomization in {directory}: the field {error} is missing") from None
    except (TypeError, AttributeError) as error:
        raise Error(f"invalid Kustomization in {directory}: a field has the wrong type: {error}") from None


def _sort_key(obj: Object) -> tuple[object, ...]:
    group = obj["apiVersion"].rpartition("/")[0] or "~"
    return _ORDER.get(obj["kind"], len(_ORDER)), group, obj["kind"], at(obj, "metadata.namespace", "~"), name_of(obj)


def _check_fields(entry: Object, known: str) -> Object:
    for name in sorted(entry.keys() - known.split()):
        raise Error(Message(t"the field {name} of a kustomization is not available here"))
    return entry


async def _read(k: Kubectl, directory: str, name: str) -> list[Any]:
    path = name if is_url(name) else posixpath.normpath(posixpath.join(directory, name))
    return list(parse_documents(k, await read_source(k, path), path))


async def _accumulate(k: Kubectl, directory: str, visited: list[str]) -> list[_Item]:
    visited.append(directory)
    if len(visited) > DIRECTORIES_MAX:
        raise Error(f"the kustomization {visited[0]} has a cycle, or more than {DIRECTORIES_MAX} directories")
    file = next((each for each in k.call.walk(directory) if each in _FILES), "")
    if not file or not (documents := await _read(k, directory, file)):
        raise Error(f"unable to find one of '{_FILES[0]}', '{_FILES[1]}' or '{_FILES[2]}' in directory '{directory}'")
    spec = {key: value for key, value in _check_fields(documents[0], _FIELDS).items() if value}
    items: list[_Item] = []
    for name in spec.get("resources", []) + spec.get("bases", []):
        path = posixpath.normpath(posixpath.join(directory, name))
        items += (
            await _accumulate(k, path, visited) if k.call.walk(path) else map(_Item, await _read(k, directory, name))
        )
    for kind, generators in (("ConfigMap", "configMapGenerator"), ("Secret", "secretGenerator")):
        for entry in spec.get(generators, ()):
            items.append(await _generate(k, directory, kind, entry, spec.get("generatorOptions", {})))
    for entry in [{"path": each} for each in spec.get("patchesStrategicMerge", ())] + spec.get("patches", []):
        await _patch(k, directory, items, _check_fields(entry, "path patch target"))
    for item in items:
        await _transform(k, item, spec)
    _update_references(items)
    return items


async def _generate(k: Kubectl, directory: str, kind: str, entry: Object, shared: Object) -> _Item:
    _check_fields(entry, "name namespace type files literals envs options")
    options = _check_fields(shared | entry.get("options", {}), "disableNameSuffixHash labels annotations")
    literals = [re.sub(r"""^([^=]*=)(["'])(.*)\2$""", r"\1\3", each) for each in entry.get("literals", ())]
    pairs = await read_pairs(k.call, entry.get("files", ()), literals, entry.get("envs", ()), directory)
    metadata: Object = {key: entry[key] for key in ("name", "namespace") if key in entry}
    metadata |= {key: shared.get(key, {}) | options[key] for key in ("labels", "annotations") if key in options}
    obj: Object = {
        "apiVersion": "v1",
        "kind": kind,
        "metadata": metadata,
        "data": collect_data(pairs, kind, entry["name"]),
    }
    if kind == "Secret":
        obj |= {"data": encode_data(obj["data"]), "type": entry.get("type", "Opaque")}
    return _Item(obj, needs_hash=not options.get("disableNameSuffixHash"))


def _hash_data(obj: Object) -> str:
    hashed: Object = {"name": "", **{key: obj[key] for key in ("kind", "data", "type") if key in obj}}
    return hashlib.sha256(json_text(hashed).encode()).hexdigest()[:10].translate(str.maketrans("013ae", "ghkmt"))


async def _patch(k: Kubectl, directory: str, items: list[_Item], entry: Object) -> None:
    patches = (
        await _read(k, directory, entry["path"]) if "path" in entry else parse_documents(k, entry["patch"], "patch")
    )
    for patch in patches:
        target = _check_fields(
            entry.get("target") or {"kind": patch["kind"], "name": name_of(patch)}, "group version kind name"
        )
        if not (matches := [each for each in items if _is_target(each, target)]):
            raise Error(f"no resource matches the patch for {json_text(target)}")
        for item in matches:
            if isinstance(patch, list):
                item.obj = json_patch.apply(item.obj, patch)
            elif kind := await k.kind_of(item.obj):
                patch["metadata"]["name"] = name_of(item.obj)
                item.obj = patched(kind, item.obj, patch, STRATEGIC if definition(kind) else MERGE)
            else:
                raise Error(f"cannot patch a {item.obj['kind']}: ensure CRDs are installed first")


def _is_target(item: _Item, target: Object) -> bool:
    group, _, version = item.obj["apiVersion"].rpartition("/")
    own = {"group": group, "version": version, "kind": item.obj["kind"]}
    return all(item.is_named(value) if key == "name" else value == own[key] for key, value in target.items())


async def _transform(k: Kubectl, item: _Item, spec: Object) -> None:
    obj = item.obj
    kind = await k.kind_of(obj)
    if "namespace" in spec and (kind is None or kind.namespaced):
        obj["metadata"]["namespace"] = spec["namespace"]
    if obj["kind"] == "Namespace":
        item.rename(spec.get("namespace", name_of(obj)))
    elif obj["kind"] not in ("CustomResourceDefinition", "APIService"):
        item.rename(spec.get("namePrefix", "") + name_of(obj) + spec.get("nameSuffix", ""))
    for entry in [*spec.get("labels", ()), {"pairs": spec.get("commonLabels", {}), "includeSelectors": True}]:
        _add_labels(obj, _check_fields(entry, "pairs includeSelectors includeTemplates"))
    for owner in (obj, *_templates(obj)):
        _merge_at(owner, "metadata.annotations", spec.get("commonAnnotations", {}))
    for entry in spec.get("replicas", ()):
        if item.is_named(entry["name"]) and kind and kind.has_subresource("scale"):
            obj["spec"]["replicas"] = entry["count"]
    for entry in spec.get("images", ()):
        _replace_image(obj, _check_fields(entry, "name newName newTag"))


def _templates(obj: Object) -> list[Object]:
    paths = ("spec.template", "spec.jobTemplate", "spec.jobTemplate.spec.template")
    return [at(obj, path) for path in paths if at(obj, path) and obj["kind"] in (*_WORKLOADS, "Job", "CronJob")]


def _merge_at(obj: Object, path: str, pairs: Object) -> None:
    if pairs:
        for name in path.split("."):
            obj[name] = dict(obj.get(name) or {})
            obj = obj[name]
        obj.update(pairs)


def _add_labels(obj: Object, entry: Object) -> None:
    pairs = entry["pairs"]
    _merge_at(obj, "metadata.labels", pairs)
    if entry.get("includeSelectors") or entry.get("includeTemplates"):
        for template in (*_templates(obj), *at(obj, "spec.volumeClaimTemplates", ())):
            _merge_at(template, "metadata.labels", pairs)
    if entry.get("includeSelectors") and obj["kind"] == "Service":
        _merge_at(obj, "spec.selector", pairs)
    elif entry.get("includeSelectors"):
        if obj["kind"] in _WORKLOADS:
            _merge_at(obj, "spec.selector.matchLabels", pairs)
        for name, selector in _walk_maps(obj):
            if name in ("selector", "podSelector", "labelSelector") and "matchLabels" in selector:
                selector["matchLabels"].update(pairs)


def _walk_maps(value: Any, name: str = "") -> Iterator[tuple[str, Object]]:
    """Each map, with the name of its field. Those whose keys the user chooses are left out."""
    if isinstance(value, list):
        for each in value:
            yield from _walk_maps(each, name)
    elif isinstance(value, dict) and name not in ("metadata", "data", "stringData", "matchLabels", "nodeSelector"):
        yield name, value
        for key, each in value.items():
            yield from _walk_maps(each, key)


def _replace_image(obj: Object, entry: Object) -> None:
    for name, container in _walk_maps(obj):
        found = re.fullmatch(f"{re.escape(entry['name'])}([:@][^/]*|)", str(container.get("image")))
        if found and name in ("containers", "initContainers"):
            tag = f":{entry['newTag']}" if "newTag" in entry else found[1]
            container["image"] = f"{entry.get('newName', entry['name'])}{tag}"


def _update_references(items: list[_Item]) -> None:
    renamed = {(each.obj["kind"], name): each.obj for each in items for name in each.former_names}
    for parent, holder in _walk_maps([each.obj for each in items]):
        kinds = {key: _REFERENCES.get(key) for key in holder if str(key).endswith("Name")}
        kinds["name"] = (
            holder.get("kind") if parent in ("roleRef", "subjects", "scaleTargetRef") else _REFERENCES.get(parent)
        )
        for key, kind in kinds.items():
            if target := renamed.get((kind, str(holder.get(key)))):
                holder[key] = name_of(target)
                if parent == "subjects" and "namespace" in target["metadata"]:
                    holder["namespace"] = target["metadata"]["namespace"]
