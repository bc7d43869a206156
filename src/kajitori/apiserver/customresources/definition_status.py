"""The status of a CustomResourceDefinition: which of its names are accepted, and whether it is established. Pure.

Source: the naming, establishing and API approval controllers of apiextensions-apiserver (v1.36): a name that another
CRD of the group uses is not accepted. The CRD keeps its earlier name, and is still served.
"""

from collections.abc import Iterable

from kajitori.api.meta import Object, set_condition, status_of
from kajitori.api.validation.custom_resources import approval, invalid_ca_bundle

_NAMES = (
    ("plural", "PluralConflict"),
    ("singular", "SingularConflict"),
    ("shortNames", "ShortNamesConflict"),
    ("kind", "KindConflict"),
    ("listKind", "ListKindConflict"),
)
_RESOURCES = ("plural", "singular", "shortNames")
_MANY = ("shortNames", "categories")
_NOT_ACCEPTED = {"status": "False", "reason": "NotAccepted", "message": "not all names are accepted"}
_INVALID_CA = {"status": "False", "reason": "InvalidCABundle", "message": "The conversion webhook CABundle is invalid"}
_ESTABLISHED = {
    "status": "True",
    "reason": "InitialNamesAccepted",
    "message": "the initial names have been accepted",
}


def next_status(definition: Object, all_definitions: Iterable[Object], now: str) -> Object:
    """The status that the CRD should have. `all_definitions` may include this one as stored."""
    before = status_of(definition)
    conditions = [dict(condition) for condition in before.get("conditions") or ()]
    accepted, names = _accept(definition, all_definitions)
    set_condition(conditions, {"type": "NamesAccepted", **names}, now)
    if not any(c["type"] == "Established" and c["status"] == "True" for c in conditions):
        stands = _ESTABLISHED if names["status"] == "True" else _NOT_ACCEPTED
        if stands is _ESTABLISHED and invalid_ca_bundle(definition):
            stands = _INVALID_CA
        set_condition(conditions, {"type": "Established", **stands}, now)
    if (found := approval(definition)) is not None:
        status, reason, message = found
        conformant = {"status": status, "reason": reason, "message": message}
        set_condition(conditions, {"type": "KubernetesAPIApprovalPolicyConformant", **conformant}, now)
    stored = list(before.get("storedVersions") or ())
    stored += [v["name"] for v in definition["spec"]["versions"] if v.get("storage") and v["name"] not in stored]
    return {**before, "conditions": conditions, "acceptedNames": accepted, "storedVersions": stored}


def _accept(definition: Object, all_definitions: Iterable[Object]) -> tuple[Object, Object]:
    """The accepted names, and the status, reason and message of the condition NamesAccepted."""
    group, asked = definition["spec"]["group"], definition["spec"]["names"]
    had: Object = status_of(definition).get("acceptedNames") or {}
    taken_resources, taken_kinds = _taken(group, all_definitions)
    accepted, problem = {**had}, None
    for field, reason in _NAMES:
        taken = taken_resources if field in _RESOURCES else taken_kinds
        wanted, own = _values(asked, field), set(_values(had, field))
        clashes = [name for name in wanted if name not in own and name in taken]
        if clashes:
            texts = [f'"{name}" is already in use' for name in clashes]
            message = texts[0] if len(texts) == 1 else f"[{', '.join(texts)}]"
            problem = {"status": "False", "reason": reason, "message": message}
        else:
            _put(accepted, asked, field)
    _put(accepted, asked, "categories")
    accepted = {"plural": "", "kind": ""} | accepted
    return accepted, problem or {"status": "True", "reason": "NoConflicts", "message": "no conflicts found"}


def _taken(group: str, definitions: Iterable[Object]) -> tuple[set[str], set[str]]:
    """Names of resources and of kinds that CRDs of the group have accepted."""
    resources: set[str] = set()
    kinds: set[str] = set()
    for definition in definitions:
        if definition["spec"]["group"] == group:
            names = status_of(definition).get("acceptedNames") or {}
            for field in _RESOURCES:
                resources.update(_values(names, field))
            kinds.update(_values(names, "kind"), _values(names, "listKind"))
    return resources, kinds


def _values(names: Object, field: str) -> list[str]:
    found = names.get(field) or ()
    return [*found] if field in _MANY else [found] if isinstance(found, str) else []


def _put(accepted: Object, asked: Object, field: str) -> None:
    if asked.get(field):
        accepted[field] = asked[field]
    else:
        accepted.pop(field, None)
