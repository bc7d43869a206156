"""One audit event as JSON (audit.k8s.io/v1 Event), or as the legacy line of text. Pure: facts go in, bytes come out."""

from collections.abc import Mapping
from typing import Any, NamedTuple

import orjson

from kajitori.api.meta import Object, without_managed_fields
from kajitori.api.times import micro_timestamp
from kajitori.apiserver.audit.policy import SHOWN, Decision, Level
from kajitori.apiserver.authn.user_info import user_info
from kajitori.apiserver.requests.interfaces import Attributes, User

_AGENT_MAX = 1024
_NOT_ACCEPTABLE = 406
_STATUS = b'{"kind":"Status"'
_TRUNCATED = "...TRUNCATED"
_OF_CONTENT = "patch.webhook.admission.k8s.io/"
"""Prefix of annotations that show content of the request, and so are left out below the level Request."""


class EventData(NamedTuple):
    """Everything known of a request when one of its stages is written. Bodies are the bytes as sent, parsed only
    here."""

    audit_id: str
    asked: Attributes
    decision: Decision
    uri: str
    source_ips: tuple[str, ...]
    agent: str
    received_s: float
    impersonated: User | None = None
    constraint: str = ""
    """The verb of the constrained impersonation that was allowed."""
    request_body: bytes = b""
    content_type: str = ""


class Stage(NamedTuple):
    """A stage of a request; `status` 0 means that there is no response yet."""

    name: str
    at_s: float
    status: int = 0
    body: bytes = b""
    message: str = ""
    content_type: str = ""


def event(facts: EventData, stage: Stage, annotations: Mapping[str, str]) -> Object:
    """The Event of a stage; `annotations` are those of that moment."""
    asked, level = facts.asked, facts.decision.level
    managed = facts.decision.omit_managed_fields
    sent = _parsed(facts.request_body, facts.content_type) if stage.status else None
    document: Object = {
        "kind": "Event",
        "apiVersion": "audit.k8s.io/v1",
        "level": SHOWN[level],
        "auditID": facts.audit_id,
        "stage": stage.name,
        "requestURI": facts.uri,
        "verb": asked.verb,
        "user": user_info(asked.user) if asked.user.name else {},
    }
    if facts.impersonated is not None:
        document["impersonatedUser"] = user_info(facts.impersonated)
    if facts.constraint:
        document["authenticationMetadata"] = {"impersonationConstraint": facts.constraint}
    if facts.source_ips:
        document["sourceIPs"] = list(facts.source_ips)
    if facts.agent:
        document["userAgent"] = facts.agent if len(facts.agent) <= _AGENT_MAX else facts.agent[:_AGENT_MAX] + _TRUNCATED
    if asked.is_resource:
        document["objectRef"] = _reference(asked, None if asked.verb == "patch" else sent)
    if stage.status:
        response = _responded(asked, stage) if reports(stage) or level is Level.REQUEST_RESPONSE else None
        document["responseStatus"] = _response_status(stage, response)
        if level >= Level.REQUEST and sent is not None:
            document["requestObject"] = _omit_managed_fields(sent) if managed else sent
        if level is Level.REQUEST_RESPONSE and response is not None:
            document["responseObject"] = _omit_managed_fields(response) if managed else response
    document["requestReceivedTimestamp"] = micro_timestamp(facts.received_s)
    document["stageTimestamp"] = micro_timestamp(stage.at_s)
    if level < Level.REQUEST:
        annotations = {key: value for key, value in annotations.items() if not key.startswith(_OF_CONTENT)}
    if annotations:
        document["annotations"] = dict(annotations)
    return document


def json_line(document: Object) -> bytes:
    return orjson.dumps(document) + b"\n"


def legacy_line(document: Object) -> bytes:
    """Upstream's older format: one line of key="value"."""
    user, reference = document["user"], document.get("objectRef") or {}
    shown: dict[str, Any] = {
        "id": document["auditID"],
        "stage": document["stage"],
        "ip": ",".join(document.get("sourceIPs") or ["<unknown>"]),
        "method": document["verb"],
        "user": user.get("username") or "<none>",
        "groups": ",".join(user.get("groups") or ["<none>"]),
        "as": (document.get("impersonatedUser") or {}).get("username") or "<self>",
        "asgroups": ",".join((document.get("impersonatedUser") or {}).get("groups") or ["<lookup>"]),
        "user-agent": document.get("userAgent", ""),
        "namespace": reference.get("namespace") or "<none>",
        "uri": document["requestURI"],
        "response": str((document.get("responseStatus") or {}).get("code") or "<deferred>"),
    }
    text = " ".join(f"{key}={orjson.dumps(value).decode()}" for key, value in shown.items())
    return f"{document['stageTimestamp']} AUDIT: {text}\n".encode()


def _reference(asked: Attributes, sent: Any) -> Object:
    """The object's reference. Parts that the path lacks come from the body: the name of an object that is created."""
    metadata = sent.get("metadata") if isinstance(sent, dict) else None
    if not isinstance(metadata, dict):
        metadata = {}
    found = {
        "resource": asked.resource,
        "namespace": asked.namespace or metadata.get("namespace"),
        "name": asked.name or metadata.get("name"),
        "uid": metadata.get("uid"),
        "apiGroup": asked.group,
        "apiVersion": asked.version,
        "resourceVersion": metadata.get("resourceVersion"),
        "subresource": asked.subresource,
    }
    return {key: value for key, value in found.items() if value}


def reports(stage: Stage) -> bool:
    """Whether the response is a Status or an error, which events of every level show."""
    return stage.status >= 400 or stage.body.startswith(_STATUS)


def _responded(asked: Attributes, stage: Stage) -> Any:
    """The response, if it is an object of the API. A page of text is none, nor is the body of a 406."""
    response = None if stage.status == _NOT_ACCEPTABLE else _parsed(stage.body, stage.content_type)
    return response if asked.is_resource or (isinstance(response, dict) and "kind" in response) else None


def _response_status(stage: Stage, response: Any) -> Object:
    status: Object = {"metadata": {}}
    if isinstance(response, dict) and response.get("kind") == "Status":
        status |= {key: response[key] for key in ("status", "message", "reason", "details") if key in response}
    elif stage.message:
        status["message"] = stage.message
    return {**status, "code": stage.status}


def _parsed(body: bytes, content_type: str = "") -> Any:
    """A body as JSON; None if it is empty or cannot be read."""
    if not body:
        return None
    try:
        if content_type.startswith("application/vnd.kubernetes.protobuf"):
            from kajitori.api.protobuf.decoding import decode_protobuf

            return decode_protobuf(body)
        if "yaml" in content_type:
            from kajitori.api.yaml_documents import load_yaml_body

            return load_yaml_body(body)
        return orjson.loads(body)
    except Exception:  # A client's document may make a parser fail in any way.
        return None


def _omit_managed_fields(document: Any) -> Any:
    """A copy of an object, list or table without its managed fields."""
    if not isinstance(document, dict):
        return document
    copy = {**document}
    if isinstance(copy.get("metadata"), dict):
        copy = without_managed_fields(copy)
    if isinstance(items := copy.get("items"), list):
        copy["items"] = [_omit_managed_fields(item) for item in items]
    if isinstance(rows := copy.get("rows"), list):
        copy["rows"] = [
            {**row, "object": _omit_managed_fields(row.get("object"))} if isinstance(row, dict) else row for row in rows
        ]
    return copy
