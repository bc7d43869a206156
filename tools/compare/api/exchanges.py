"""Sends requests, and compares the responses of two servers."""

import http.client
import json
import re
import time
from collections.abc import Iterable, Iterator
from contextlib import closing, suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import yaml

from kajitori.api.errors import BadRequest
from kajitori.api.protobuf.decoding import decode_protobuf, embedded_documents
from kajitori.api.protobuf.encoding import encode_protobuf
from kajitori.api.protobuf.numbers import message_of
from kajitori.api.raw_extensions import spellings_in
from kajitori.api.registry import BUILT_IN_GROUPS
from kajitori.api.schema import conform_definition
from kajitori.apiserver.requests.negotiation import PROTOBUF
from kajitori.apiserver.requests.response import JSON
from kajitori.kit.lenient_json import readable_text
from tools.compare.api.requests import NOT_UTF_8, SETUP, SPELLED, UNUSUAL, Request
from tools.harness.connection import Target
from tools.harness.protobuf import decode_events

LEVELS = ("status", "reason", "causes", "everything")
"""The steps of agreement. Each includes those before it, and the first includes the effects."""
_GENERATED_FIELDS = ("resourceVersion", "clusterIP", "clusterIPs", "nodePort", "healthCheckNodePort")
_GENERATED_TEXT = re.compile(
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|(?!2020)\d{4}-\d\d-\d\dT[\d:.]+Z|10\.96\.\d+\.\d+"
)
"""UIDs, cluster IPs, and times other than those in the requests."""
_QUOTED_OBJECT = re.compile(r'(?<=patch: Invalid value: )"\{.*\}"')
"""The patched object in an error message. It contains generated values."""


@dataclass(frozen=True, slots=True)
class Response:
    status: int
    body: Any
    warnings: list[str]
    effects: Any = None
    """In a sequence, what the request did to the stored object. For unusual values, the raw extensions' bytes."""


Exchange = tuple[Request, Response]


def connect(target: Target) -> closing[http.client.HTTPSConnection]:
    return closing(http.client.HTTPSConnection(target.host, target.port, context=target.tls, timeout=120))


def _is_built_in(path: str) -> bool:
    return path.startswith("/api/") or path.split("/")[2] in BUILT_IN_GROUPS


def _encode_body(request: Request) -> tuple[bytes | None, str]:
    """The body and its media type."""
    if request.method == "GET":
        return None, request.content_type
    # Compact, as Go writes it: upstream compares embedded JSON by its bytes.
    text = json.dumps(request.body, separators=(",", ":"))
    if request.uses_protobuf and request.content_type == JSON:
        obj = json.loads(text)
        if definition := message_of(obj.get("apiVersion", ""), obj.get("kind", "")):
            with suppress(BadRequest):  # only JSON can have a value of the wrong type
                conform_definition(definition, obj)
                return encode_protobuf(obj), PROTOBUF
    return text.encode(), request.content_type


def exchange(connection: http.client.HTTPSConnection, target: Target, request: Request) -> Response:
    """The body of a watch is the list of its events."""
    body, content_type = _encode_body(request)
    if body and request.subject == UNUSUAL:
        body = body.replace(NOT_UTF_8.encode(), b"\xe6\x95")
    accept = (
        PROTOBUF if request.uses_protobuf and _is_built_in(request.path) and request.accept == JSON else request.accept
    )
    headers = {"Authorization": f"Bearer {target.access.token}", "Content-Type": content_type}
    connection.request(request.method, request.path, body, headers | {"User-Agent": "test", "Accept": accept})
    response = connection.getresponse()
    content, media = response.read(), response.getheader("Content-Type", "")
    document: Any
    if "watch=true" in request.path and response.status == 200:
        events = decode_events(content) if accept == PROTOBUF else list(map(json.loads, content.splitlines()))
        document = {"events": events}
    elif accept == PROTOBUF:
        document = decode_protobuf(content)
    elif "yaml" in media:
        document = yaml.safe_load(content)
    else:
        document = (
            json.loads(readable_text(content)) if "json" in media else {"message": content.decode(errors="replace")}
        )
    spellings = None
    if request.subject == UNUSUAL:
        embedded = embedded_documents(content) if accept == PROTOBUF else spellings_in(content)
        spellings = [each.decode() for each in embedded if SPELLED.encode() in each] or None
    return Response(response.status, document, sorted(response.headers.get_all("Warning", [])), spellings)


def send(target: Target, requests: Iterable[Request]) -> Iterator[Exchange]:
    with connect(target) as connection:
        is_set_up = False
        for request in requests:
            if request.subject != SETUP and not is_set_up:
                is_set_up = True
                time.sleep(1.0)  # managedFields are sorted by their times, in whole seconds
            yield request, exchange(connection, target, request)


def write_recording(path: Path, exchanges: Iterable[Exchange]) -> None:
    """One exchange per line, as JSON."""
    path.write_text("".join(f"{json.dumps([asdict(request), asdict(response)])}\n" for request, response in exchanges))


def read_recording(path: Path) -> list[Exchange]:
    pairs = map(json.loads, path.read_text().splitlines())
    return [(Request(**request), Response(**response)) for request, response in pairs]


def agreement(expected: Response, actual: Response) -> int:
    """The number of LEVELS at which two responses agree."""
    pairs = zip(_views(expected), _views(actual), strict=True)
    return next((level for level, (one, other) in enumerate(pairs) if one != other), len(LEVELS))


def differences(expected: Response, actual: Response) -> Iterator[tuple[str, Any, Any]]:
    """Each place where two responses differ, with both values."""
    if expected.status >= 400 or actual.status >= 400:
        theirs, ours = (f"{each.status} {each.body.get('message', '')}" for each in (expected, actual))
        yield "response", theirs, ours
    else:
        yield from _differences("object", _normalized(expected.body), _normalized(actual.body))
    yield from _differences("effects", expected.effects, actual.effects)
    if expected.warnings != actual.warnings:
        yield "warnings", expected.warnings, actual.warnings


def _differences(path: str, one: Any, other: Any) -> Iterator[tuple[str, Any, Any]]:
    if isinstance(one, list) and isinstance(other, list) and len(one) == len(other):
        one, other = dict(enumerate(one)), dict(enumerate(other))
    if isinstance(one, dict) and isinstance(other, dict):
        for name in one | other:
            yield from _differences(f"{path}.{name}", one.get(name), other.get(name))
    elif one != other:
        yield path, json.dumps(one), json.dumps(other)


def _views(response: Response) -> tuple[Any, ...]:
    failure = response.body if response.status >= 400 else {}
    causes = sorted(
        (each.get("field", ""), each.get("reason", "")) for each in failure.get("details", {}).get("causes", ())
    )
    return (response.status, response.effects), failure.get("reason"), causes, _comparable(response)


def _comparable(response: Response) -> Any:
    """The warnings, and the object or the message, without the values that a server generates."""
    return _normalized([response.warnings, response.body.get("message") if response.status >= 400 else response.body])


def _normalized(value: Any) -> Any:
    if isinstance(value, dict):
        kept = (name for name, each in value.items() if name not in _GENERATED_FIELDS and each is not None)
        return {name: _normalized(value[name]) for name in sorted(kept)}
    if isinstance(value, list):
        return [_normalized(each) for each in value]
    return _GENERATED_TEXT.sub("GENERATED", _QUOTED_OBJECT.sub("OBJECT", value)) if isinstance(value, str) else value
