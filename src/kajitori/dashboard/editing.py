"""Objects as YAML text, and edits of that text. The page never parses it: JavaScript would round large numbers."""

import difflib

from kajitori.api.errors import BadRequest, Conflict
from kajitori.api.meta import Object, without_managed_fields
from kajitori.api.redaction import redacted
from kajitori.api.yaml_documents import editable_yaml, load_yaml_documents, repeated_keys
from kajitori.dashboard.cluster import USER_AGENT, Cluster
from kajitori.dashboard.params import Params, Target
from kajitori.kit.translations import Message


def yaml_of(obj: Object | None) -> str:
    return editable_yaml(without_managed_fields(obj)) if obj else ""


async def read(cluster: Cluster, params: Params) -> Object:
    """The values of Secrets reach the page only with `reveal`."""
    obj = without_managed_fields(await cluster.json(Target.of(params, named=True).path()))
    shown = obj if params.flag("reveal") else redacted(obj)
    return {"text": yaml_of(shown), "redacted": shown != obj}


async def preview(cluster: Cluster, params: Params) -> Object:
    """The difference that `save` would make, including defaults and the changes of admission."""
    before, after = await _put(cluster, params, dry_run="All")
    lines = difflib.unified_diff(yaml_of(before).split("\n"), yaml_of(after).split("\n"), lineterm="")
    return {"diff": list(lines)[2:]}


async def save(cluster: Cluster, params: Params) -> None:
    await _put(cluster, params, dry_run="")


async def _put(cluster: Cluster, params: Params, dry_run: str) -> tuple[Object, Object]:
    """Returns the object before and after. Raises Conflict if more than an unedited status has changed meanwhile."""
    target = Target.of(params, named=True)
    original, edited = _parsed(params.text("original")), _parsed(params.text("text"))
    current = await cluster.json(target.path())
    edits_status = edited.get("status") != original.get("status")
    if _declared(current) != _declared(original) or (edits_status and current.get("status") != original.get("status")):
        raise Conflict(
            Message(t"{target.plural} {target.name!r} has changed since the edit began: copy your text, and edit again")
        )
    edited["metadata"]["resourceVersion"] = current["metadata"]["resourceVersion"]
    if "status" in current and not edits_status:
        edited["status"] = current["status"]
    path = target.path(dryRun=dry_run, fieldManager=USER_AGENT, fieldValidation="Strict")
    return current, await cluster.json(path, method="PUT", body=editable_yaml(edited).encode())


def _parsed(text: str) -> Object:
    documents = load_yaml_documents(text)
    if len(documents) != 1 or not isinstance(documents[0], dict) or not isinstance(documents[0].get("metadata"), dict):
        raise BadRequest(Message("the text must hold exactly one object, with its metadata"))
    if repeated := repeated_keys(text.encode()):
        raise BadRequest("; ".join(repeated))
    return documents[0]


def _declared(obj: Object) -> Object:
    metadata = without_managed_fields(obj)["metadata"] | {"resourceVersion": ""}
    return obj | {"metadata": metadata, "status": None}
