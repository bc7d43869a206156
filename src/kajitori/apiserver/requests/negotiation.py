"""Content negotiation: the media type of a request's body, and the one that the client accepts."""

import json
from collections.abc import Callable
from enum import Enum
from typing import Any, NamedTuple

import orjson

from kajitori.api.document_size import LIST_OBJECTS_MAX, check_list_objects, indentation_bytes
from kajitori.api.errors import BadRequest, NotAcceptable, UnsupportedMediaType
from kajitori.api.objects.forwarded_ports import HostAddresses
from kajitori.api.protobuf.encoding import encode_protobuf
from kajitori.api.yaml_documents import YamlError, dump_yaml, load_yaml_body, yaml_error
from kajitori.kit.lenient_json import json_document
from kajitori.kit.media_types import alternatives_of
from kajitori.kit.syntax_errors import json_error
from kajitori.kit.text_cache import text_cache

PROTOBUF = "application/vnd.kubernetes.protobuf"
_INDENTATION_BYTES_MAX = 32 << 20
YAML_APPLY = "application/yaml"
_OFFERED = "application/json, application/yaml, application/vnd.kubernetes.protobuf"


class Malformed(BadRequest):
    """A body that is no JSON or YAML. The message is `why`, the reader's complaint, behind what it was read for."""

    def __init__(self, why: str, read_for: str = "") -> None:
        super().__init__(f"{read_for}{why}")


class Form(Enum):
    """How much of the objects a response shows."""

    OBJECT = "object"
    TABLE = "Table"
    METADATA = "PartialObjectMetadata"
    METADATA_LIST = "PartialObjectMetadataList"
    DISCOVERY = "APIGroupDiscoveryList"


class Accepted(NamedTuple):
    form: Form = Form.OBJECT
    version: str = "v1"
    yaml: bool = False
    pretty: bool = False
    protobuf: bool = False
    """For metadata alone. For whole objects, see `protobuf_wish`."""
    hosts: Callable[[], HostAddresses] | None = None
    """For a table that shows addresses as the host reaches them."""

    @property
    def plain(self) -> bool:
        """Compact JSON of whole objects: what is stored can be sent as it is."""
        return self.form is Form.OBJECT and not self.yaml and not self.pretty

    @property
    def content_type(self) -> str:
        """Tables and metadata say in their document what they are; aggregated discovery says it here too."""
        if self.protobuf:
            return PROTOBUF
        base = "application/yaml" if self.yaml else "application/json"
        if self.form is not Form.DISCOVERY:
            return base
        return f"{base};g=apidiscovery.k8s.io;v={self.version};as={self.form.value}"


_PLAIN = Accepted()
_VERSIONS = {
    Form.TABLE: ("v1", "v1beta1"),
    Form.METADATA: ("v1", "v1beta1"),
    Form.METADATA_LIST: ("v1", "v1beta1"),
    Form.DISCOVERY: ("v2",),
}
_GROUPS = {Form.DISCOVERY: "apidiscovery.k8s.io"}


def _quality(parameters: dict[str, str]) -> float:
    try:
        return float(parameters.get("q", "1"))
    except ValueError:
        return 1.0


_MEDIA = ("application/json", "application/yaml", PROTOBUF)
_ANY = ("application/*", "*/*", "*")
_STREAMS = ", application/json;stream=watch, application/vnd.kubernetes.protobuf;stream=watch"
_OBJECTS = frozenset((Form.TABLE, Form.METADATA, Form.METADATA_LIST))
_AGGREGATED = frozenset((Form.DISCOVERY,))
_PLAINLY: frozenset[Form] = frozenset()


class NoProtobufForm(NotAcceptable):
    """Its Status is sent as protobuf, which is all that the client accepts."""


class _NotOffered(NotAcceptable):
    """No alternative names a media type that the path gives: rejected before anything is done."""


def accepted(header: str, *, lists: bool = False) -> Accepted:
    """The first alternative that can be served: JSON and YAML, as objects, tables or metadata alone. `lists`: a path
    that can be watched too.

    Raises NotAcceptable. Whole objects in protobuf count as JSON, from which they are converted.
    """
    if header in ("", "application/json", "*/*"):
        return _PLAIN
    try:
        return _of_objects(header)
    except _NotOffered:
        raise NotAcceptable(_nothing_of(_OFFERED + (_STREAMS if lists else "")), {}) from None


class ProtobufWish(Enum):
    """How much a client wants whole objects in protobuf."""

    NONE = "none"
    PREFERRED = "preferred"
    ONLY = "only"


def protobuf_wish(header: str) -> ProtobufWish:
    """What an Accept header says about whole objects in protobuf."""
    return _protobuf_wish(header) if PROTOBUF in header else ProtobufWish.NONE


@text_cache(entries_max=64, length_max=1024)
def _protobuf_wish(header: str) -> ProtobufWish:
    usable = [each for each in alternatives_of(header) if each[0] in (*_MEDIA, *_ANY) and _quality(each[1]) > 0]
    media, parameters = max(usable, key=lambda each: _quality(each[1]), default=("", {}))
    if media != PROTOBUF or parameters.keys() & {"as", "g", "v"}:
        return ProtobufWish.NONE
    return ProtobufWish.ONLY if all(each[0] == PROTOBUF for each in usable) else ProtobufWish.PREFERRED


def accepted_of_watch(header: str) -> Accepted:
    """The form of a watch. YAML cannot be streamed, so the next acceptable form is taken. Raises NotAcceptable."""
    accept = accepted(header, lists=True)
    if not accept.yaml:
        return accept
    others = [text for text in header.split(",") if text.partition(";")[0].strip() != "application/yaml"]
    if not others:
        raise NotAcceptable(f"only the following media types are accepted: {_STREAMS[2:]}")
    return accepted(",".join(others), lists=True)


def check_accepts_custom_resources(header: str) -> None:
    """They have no protobuf form, except for their metadata. Raises NotAcceptable."""
    if header not in ("", "application/json"):
        _first(header, _OBJECTS)  # their handler has no routes, and so rejects with the other message
    if header.startswith(PROTOBUF) and "," not in header and not accepted(header).protobuf:
        raise NoProtobufForm("custom resources have no protobuf form: accept application/json")


def accepted_as_object(header: str) -> Accepted:
    """The form of responses that are objects and nothing else. Raises NotAcceptable."""
    if header in ("", "application/json", "*/*"):
        return _PLAIN
    _check_offered(header)
    return _first(header, _PLAINLY)


def accepted_of_discovery(header: str, *, aggregated: bool, routed: bool) -> Accepted:
    """The form of discovery documents. The whole of discovery has an aggregated form; `routed` documents are given by a
    version itself, and its paths compare media types as they stand. Raises NotAcceptable."""
    if routed and header:
        _check_offered(header)
    return _first(header, _AGGREGATED if aggregated else _PLAINLY) if header else _PLAIN


def _nothing_of(offered: str) -> str:
    return f"406: Not Acceptable\n\nAvailable representations: {offered}"


def _check_offered(header: str) -> None:
    """Media types are compared as they stand, `*/*` alone matching all, before forms and qualities are considered."""
    media = [alternative.partition(";")[0].strip() for alternative in header.split(",")]
    if not any(name in _MEDIA or "*/*" in name for name in media):
        raise _NotOffered(_nothing_of(_OFFERED), {})


@text_cache(entries_max=512, length_max=1024)
def _of_objects(header: str) -> Accepted:
    _check_offered(header)
    return _first(header, _OBJECTS)


def _in_protobuf(parameters: dict[str, str]) -> bool:
    return parameters.get("as") in (Form.METADATA.value, Form.METADATA_LIST.value)


def _first(header: str, forms: frozenset[Form]) -> Accepted:
    """The first alternative, by quality and then by place, that asks for the object itself or for one of these."""
    alternatives = [
        (-_quality(parameters), index, media, parameters)
        for index, (media, parameters) in enumerate(alternatives_of(header))
    ]

    def rank(alternative: tuple[float, int, str, dict[str, str]]) -> tuple[bool, float, int]:
        """Whole objects in protobuf come last, because not every response has that form."""
        quality, index, media, parameters = alternative
        return media == PROTOBUF and not _in_protobuf(parameters), quality, index

    for _, _, media, parameters in sorted(alternatives, key=rank):
        if media not in (*_MEDIA, *_ANY):
            continue
        yaml = media == "application/yaml"
        asked = parameters.get("as")
        if not asked and "g" not in parameters and "v" not in parameters:
            return Accepted(yaml=yaml, pretty=parameters.get("pretty") == "1")
        form = next((form for form in forms if form.value == asked), None)
        if form is None or parameters.get("g") != _GROUPS.get(form, "meta.k8s.io"):
            continue
        if media == PROTOBUF and form is Form.TABLE:
            continue
        if (version := parameters.get("v", "")) in _VERSIONS[form]:
            return Accepted(form, version, yaml, protobuf=media == PROTOBUF and _in_protobuf(parameters))
    raise NotAcceptable(f"only the following media types are accepted: {_OFFERED}")


def decode_body(body: bytes, content_type: str, *, allowed: str = "") -> Any:
    """A request's document: JSON, YAML or protobuf; without `Content-Type`, JSON.

    Raises Malformed, UnsupportedMediaType, RequestEntityTooLarge.
    """
    media = content_type.partition(";")[0].strip().lower()
    if media in ("", "application/json"):
        try:
            return within_limits(json_document(body), body)
        except orjson.JSONDecodeError as error:
            raise Malformed(json_error(body) or str(error), "couldn't get version/kind; json parse error: ") from None
    if media == "application/yaml":
        check_list_objects(document := _decode_yaml(body))  # aliases can make a small body large
        return document
    if media == PROTOBUF and not allowed:
        from kajitori.api.protobuf.decoding import decode_protobuf  # only Go clients need it

        return within_limits(decode_protobuf(body), body)
    raise UnsupportedMediaType(
        "the body of the request was in an unknown format - accepted media types include: " + (allowed or _OFFERED)
    )


def within_limits(document: Any, body: bytes) -> Any:
    """Returns the document that was decoded from `body`. Raises RequestEntityTooLarge."""
    if len(body) > LIST_OBJECTS_MAX:
        check_list_objects(document)
    return document


def _decode_yaml(body: bytes) -> Any:
    try:
        return load_yaml_body(body)
    except YamlError as error:
        raise Malformed(yaml_error(error)) from None


def encode_document(document: Any, accept: Accepted) -> bytes:
    """Compact JSON ends with a newline and indented JSON does not, as upstream's."""
    if accept.protobuf:
        return encode_protobuf(document)
    if accept.yaml:
        return dump_yaml(document)
    if accept.pretty and (text := indented_json(document)) is not None:
        return text
    return compact_json(document) + b"\n"


def compact_json(document: Any) -> bytes:
    """orjson encodes 255 levels. A stored object can have as many, and a table or list adds some."""
    try:
        return orjson.dumps(document)
    except TypeError:
        return json.dumps(document, ensure_ascii=False, separators=(",", ":")).encode()


def indented_json(document: Any) -> bytes | None:
    """None for a document that is too deep, or whose indentation would take too much memory."""
    if indentation_bytes(document) > _INDENTATION_BYTES_MAX:
        return None
    try:
        return orjson.dumps(document, option=orjson.OPT_INDENT_2)
    except TypeError:
        return None
