"""Adds what manifests refer to, and what a controller or the real cluster may provide. Without it, their pods would
not start, and later mistakes would stay hidden. A name that looks misspelled gets no stand-in."""

import json
import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress

from kajitori.api.errors import StatusError
from kajitori.api.kinds import core, rbac, scheduling
from kajitori.api.kinds.node import RUNTIME_CLASS
from kajitori.api.meta import Object, annotations_of, name_of, namespace_of
from kajitori.api.objects.pods import containers_of
from kajitori.api.resource import Resource
from kajitori.why.explanation import Ref
from kajitori.why.facts.names import is_typo
from kajitori.why.facts.references import references_of
from kajitori.why.kinds import has_pod_spec, is_a
from kajitori.why.rehearsal.applying import Applier
from kajitori.why.rehearsal.custom_resources import could_create, derived_prefixes
from kajitori.why.repairs import template_of
from kajitori.why.view import View

WasRead = Callable[[tuple[str, str], str], bool]
"""Whether the copy has all of the real cluster's objects of a group and kind in a namespace."""
_MALFORMED = (LookupError, TypeError, AttributeError)
"""The objects have not been validated yet."""
_BODIES: dict[Resource, Object] = {scheduling.PRIORITY_CLASS: {"value": 0}, RUNTIME_CLASS: {"handler": "simulated"}}


async def add_stand_ins(objects: Sequence[Object], applier: Applier, was_read: WasRead | None) -> list[Ref]:
    """`was_read` is None for an empty cluster."""
    needs: defaultdict[tuple[Resource, Ref], set[str]] = defaultdict(set)
    mentioned = set[str]()
    for obj in objects:
        with suppress(*_MALFORMED):
            for resource, name, keys in _find_needs(obj):
                needs[resource, Ref.to(resource, str(name), namespace_of(obj) or applier.namespace)].update(
                    map(str, keys)
                )
            mentioned.update(re.findall(r"[\w.-]+", json.dumps(_find_instructions(obj))))
    owners = derived_prefixes(objects)
    view, added = View(applier.client), []
    for (resource, ref), wanted in needs.items():
        names = list(map(name_of, await view.some(resource, ref.namespace)))
        is_unknown = not was_read(ref[:2], ref.namespace) if was_read else not resource.namespaced
        is_data = resource in (core.SECRET, core.CONFIG_MAP)
        may_be_created = is_data and (ref.name.startswith(owners) or is_granted(objects, resource.plural, "create"))
        is_plausible = (is_unknown or may_be_created) and not any(is_typo(ref.name, each) for each in names)
        if ref.name not in names and (is_plausible or (is_data and ref.name in mentioned)):
            body = {"data": dict.fromkeys(wanted, "")} if is_data else _BODIES.get(resource, {})
            with suppress(StatusError):  # the checks report an invalid name
                await applier.client.create(resource, {"metadata": {"name": ref.name}, **body}, ref.namespace)
                added.append(ref)
    return added


def _find_needs(obj: Object) -> Iterator[tuple[Resource, str, list[str]]]:
    """The objects without which its pods do not start, with their keys."""
    if not has_pod_spec(obj):
        return
    spec = template_of(obj)["spec"]
    for resource in (core.SERVICE_ACCOUNT, *_BODIES):
        if name := spec.get(f"{resource.kind[0].lower()}{resource.kind[1:]}Name"):
            yield resource, name, []
    mounts = (mount for each in containers_of(spec) for mount in each.get("volumeMounts") or ())
    files = [each["subPath"] for each in mounts if re.fullmatch(r"\w[\w.-]*", each.get("subPath") or "")]
    for each in references_of(spec):
        keys = [one["key"] for one in each.keyed] or files
        yield core.SECRET if each.kind == "Secret" else core.CONFIG_MAP, each.name, keys


def _find_instructions(obj: Object) -> object:
    """The places where a program is given the name of an object to create."""
    if could_create(obj):
        return name_of(obj), obj.get("spec")
    every = containers_of(template_of(obj)["spec"]) if has_pod_spec(obj) else ()
    commands = [(each.get("command"), each.get("args")) for each in every] if obj["kind"] == "Job" else []
    return commands, [each for key, each in annotations_of(obj).items() if "secret-name" in key]


def is_granted(objects: Sequence[Object], plural: str, *verbs: str) -> bool:
    """Whether a role among the objects allows one of the verbs on a resource of the core group."""
    wanted = {"apiGroups": {"", "*"}, "resources": {plural, "*"}, "verbs": {*verbs, "*"}}
    for role in (each for each in objects if is_a(each, rbac.ROLE, rbac.CLUSTER_ROLE)):
        with suppress(*_MALFORMED):
            if any(all(each & set(rule.get(name) or ()) for name, each in wanted.items()) for rule in role["rules"]):
                return True
    return False
