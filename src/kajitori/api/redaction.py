"""Hides the data of Secrets in objects that are printed. Pure."""

from typing import Any

HIDDEN, CHANGED = "<redacted>", "<redacted, changed>"
_HARMLESS = ("kubernetes.io/service-account.", "meta.helm.sh/")
"""Prefixes of annotations that are shown. Any other annotation of a Secret may hold a copy of it, as those of kubectl,
kapp and kopf do, or a checksum from which a weak password can be recovered."""


def redacted(value: Any, before: Any = None) -> Any:
    """A copy without the values of Secrets, including Secrets inside other objects. Values that differ from those in
    `before` are marked, so that a diff shows which keys have changed."""
    if isinstance(value, list):
        earlier = before if isinstance(before, list) else []
        return [redacted(item, earlier[at] if at < len(earlier) else None) for at, item in enumerate(value)]
    if not isinstance(value, dict):
        return value
    if value.get("kind") == "Secret" and {"data", "stringData", "metadata"} & value.keys():
        return _secret(value, before)
    found = {name: redacted(item, _field(before, name)) for name, item in value.items()}
    if isinstance(found.get("annotations"), dict):  # such as the last applied form of an object with a Secret inside
        copies = {name: text for name, text in value["annotations"].items() if _has_secret(str(text))}
        found["annotations"] |= _hidden(copies, _field(before, "annotations"))
    return found


def _secret(secret: dict[str, Any], before: Any) -> dict[str, Any]:
    found = dict(secret)
    for name in ("data", "stringData"):
        if secret.get(name):
            found[name] = _hidden(secret[name], _field(before, name)) if isinstance(secret[name], dict) else HIDDEN
    if isinstance(annotations := _field(secret.get("metadata"), "annotations"), dict):
        unknown = {name: text for name, text in annotations.items() if not name.startswith(_HARMLESS)}
        hidden = _hidden(unknown, _field(_field(before, "metadata"), "annotations"))
        found["metadata"] = secret["metadata"] | {"annotations": annotations | hidden}
    return found


def _has_secret(text: str) -> bool:
    packed = text.replace(" ", "")
    return '"kind":"Secret"' in packed and ('"data":' in packed or '"stringData":' in packed)


def _hidden(values: dict[str, Any], before: Any) -> dict[str, str]:
    return {name: HIDDEN if _field(before, name) in (None, value) else CHANGED for name, value in values.items()}


def _field(value: Any, name: str) -> Any:
    return value.get(name) if isinstance(value, dict) else None
