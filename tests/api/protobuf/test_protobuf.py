"""Protobuf bodies as kubectl 1.37 sent them, and invalid ones."""

import base64
import contextlib
import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kajitori.api.errors import BadRequest
from kajitori.api.protobuf import decode_protobuf, encode_event, encode_metadata
from kajitori.api.protobuf.numbers import _table
from kajitori.api.protobuf.wire import Malformed, fields, signed, varint
from kajitori.api.registry import Registry
from kajitori.api.schema import conform
from kajitori.api.schema.nodes import node_of

SENT = {
    "deployment": (
        "azhzAAoVCgdhcHBzL3YxEgpEZXBsb3ltZW50ErABChsKAWQSABoAIgAqADIAOABCAFoICgNhcHASAWQSggEIAxIKCggKA2FwcBIBZBpqChoKABIA"
        "GgAiACoAMgA4AEIAWggKA2FwcBIBZBJMEi4KBW5naW54EgVuZ2lueCoAMgoKABAAGFAiACoAQgBqAHIAgAEAiAEAkAEAogEAGgAyAEIASgBSAFgA"
        "YABoAIIBAIoBAJoBAMIBACICCgAoADgAGgwIABAAGAAgACgAOAAaACIA"
    ),
    "service": (
        "azhzAAoNCgJ2MRIHU2VydmljZRJmChsKAXMSABoAIgAqADIAOABCAFoICgNhcHASAXMSQwoeCgc4MC1odHRwEgNUQ1AYUCIKCAEQABoEaHR0cCgA"
        "EggKA2FwcBIBcxoAIglDbHVzdGVySVA6AEIAUgBaAGAAaAAaAgoAGgAiAA=="
    ),
    "quota": (
        "azhzAAoTCgJ2MRINUmVzb3VyY2VRdW90YRIwChEKAXESABoAIgAqADIAOABCABIZCgoKA2NwdRIDCgExCgsKBHBvZHMSAwoBMhoAGgAiAA=="
    ),
    "token": (
        "azhzAAooChhhdXRoZW50aWNhdGlvbi5rOHMuaW8vdjESDFRva2VuUmVxdWVzdBIdChAKABIAGgAiACoAMgA4AEIAEgMgkBwaBAoAEgAaACIA"
    ),
    "role": (
        "azhzAAokChxyYmFjLmF1dGhvcml6YXRpb24uazhzLmlvL3YxEgRSb2xlEiIKEQoBchIAGgAiACoAMgA4AEIAEg0KA2dldBIAGgRwb2RzGgAiAA=="
    ),
    "budget": (
        "azhzAAogCglwb2xpY3kvdjESE1BvZERpc3J1cHRpb25CdWRnZXQSOAoTCgNwZGISABoAIgAqADIAOABCABIVCgkIARAAGgM1MCUSCAoGCgFhEgFi"
        "GgoIABgAIAAoADAAGgAiAA=="
    ),
    "ingress": (
        "azhzAAofChRuZXR3b3JraW5nLms4cy5pby92MRIHSW5ncmVzcxJIChEKAWkSABoAIgAqADIAOABCABIvGi0KB2Zvby5jb20SIgogCh4KBC9iYXIS"
        "DyINCgRzdmMxEgUKABCQPxoFRXhhY3QaAgoAGgAiAA=="
    ),
}

SPECS = {
    "deployment": {
        "replicas": 3,
        "selector": {"matchLabels": {"app": "d"}},
        "template": {
            "metadata": {"labels": {"app": "d"}},
            "spec": {
                "containers": [{"name": "nginx", "image": "nginx", "ports": [{"containerPort": 80}], "resources": {}}]
            },
        },
        "strategy": {},
    },
    "service": {
        "ports": [{"name": "80-http", "protocol": "TCP", "port": 80, "targetPort": "http"}],
        "selector": {"app": "s"},
        "type": "ClusterIP",
    },
    "quota": {"hard": {"cpu": "1", "pods": "2"}},
    "token": {"audiences": None, "expirationSeconds": 3600, "boundObjectRef": None},
    "budget": {"minAvailable": "50%", "selector": {"matchLabels": {"a": "b"}}},
    "ingress": {
        "rules": [
            {
                "host": "foo.com",
                "http": {
                    "paths": [
                        {
                            "path": "/bar",
                            "pathType": "Exact",
                            "backend": {"service": {"name": "svc1", "port": {"number": 8080}}},
                        }
                    ]
                },
            }
        ]
    },
}


def without_nothing(value):
    if isinstance(value, dict):
        return {key: item for key, child in value.items() if (item := without_nothing(child)) is not None}
    return [without_nothing(item) for item in value] if isinstance(value, list) else value


@pytest.mark.parametrize("name", sorted(SPECS))
def test_kubectl_protobuf_decodes_to_the_equivalent_json(name):
    document = decode_protobuf(base64.b64decode(SENT[name]))
    resource = Registry().by_kind(document["apiVersion"], document["kind"])
    if resource is not None:
        assert conform(resource, document) == []
        document["spec"].get("template", {}).get("spec", {}).pop("securityContext", None)
    assert without_nothing(document["spec"]) == without_nothing(SPECS[name])


def test_lists_of_strings_and_names():
    document = decode_protobuf(base64.b64decode(SENT["role"]))
    assert document["kind"] == "Role" and document["metadata"]["name"] == "r"
    assert document["rules"] == [{"verbs": ["get"], "apiGroups": [""], "resources": ["pods"]}]


def test_every_field_of_every_served_kind_has_a_number():
    """The table was made from upstream's proto files. If a kind gets a new field, its number must be added."""

    def names(entries):
        for name, value in entries.items():
            yield from names(value) if name.startswith("=") else (name,)

    missing = []
    seen = set()

    def walk(node):
        if not node.fields or node.definition in seen:
            return
        seen.add(node.definition)
        known = set(names(_table().get(node.definition, {})))
        for name, child in node.fields.items():
            if name not in known and name not in ("kind", "apiVersion"):
                missing.append(f"{node.definition}.{name}")
            walk(child.node)
            element = child.node.element
            while element is not None:
                walk(element)
                element = element.element if not element.fields else None

    for resource in Registry():
        walk(node_of(resource.definition))
    assert missing == []


def test_unknown_kind_is_rejected_with_a_hint_to_use_json():
    envelope = b"k8s\x00" + bytes([10, 10, 10, 4]) + b"x/v1" + bytes([18, 2]) + b"No"
    for _ in range(2):  # twice, because the first lookup must not make the kind known
        with pytest.raises(BadRequest, match="send custom resources as JSON"):
            decode_protobuf(envelope)
    with pytest.raises(BadRequest, match="does not appear to be a protobuf message"):
        decode_protobuf(b'{"kind": "Pod"}')


@given(st.sampled_from(sorted(SENT)), st.data())
def test_corrupt_bytes_are_rejected_or_decoded_without_a_crash(name, data):
    body = bytearray(base64.b64decode(SENT[name]))
    for _ in range(data.draw(st.integers(1, 4))):
        position = data.draw(st.integers(4, len(body) - 1))
        body[position] = data.draw(st.integers(0, 255))
    cut = data.draw(st.integers(4, len(body)))
    with contextlib.suppress(BadRequest):
        json.dumps(decode_protobuf(bytes(body[:cut])))


@given(st.integers(-(2**63), 2**63 - 1))
def test_wire_format_numbers(number):
    encoded = bytearray()
    rest = number & (2**64 - 1)
    while True:
        byte, rest = rest & 0x7F, rest >> 7
        encoded.append(byte | (0x80 if rest else 0))
        if not rest:
            break
    value, end = varint(memoryview(bytes(encoded)), 0)
    assert signed(value) == number and end == len(encoded)


def test_truncated_message_is_rejected():
    for broken in (b"\x08", b"\x0a\x05ab", b"\x09\x00", b"\x0d\x00", b"\x0b", b"\x08" + b"\xff" * 11):
        with pytest.raises(Malformed):
            list(fields(memoryview(broken)))


def message(*pairs):
    """Encodes field numbers with texts, messages or integers. Negative ones take ten bytes, as in Go."""
    parts = []
    for number, value in pairs:
        if isinstance(value, int):
            parts.append(wire_number(number << 3) + wire_number(value & (1 << 64) - 1))
        else:
            data = value.encode() if isinstance(value, str) else value
            parts.append(wire_number(number << 3 | 2) + wire_number(len(data)) + data)
    return b"".join(parts)


def wire_number(value):
    found = bytearray()
    while value > 127:
        found.append(value & 127 | 128)
        value >>= 7
    return bytes([*found, value])


def sent_lease(moment):
    spec = message((1, "me"), (3, moment))
    kind = message((1, "coordination.k8s.io/v1"), (2, "Lease"))
    return b"k8s\0" + message((1, kind), (2, message((1, message((1, "l"))), (2, spec))))


@pytest.mark.parametrize(
    ("seconds", "nanoseconds", "text"),
    [
        (1_800_000_000, 123_456_789, "2027-01-15T08:00:00.123456Z"),
        (-62_135_596_798, 0, "0001-01-01T00:00:02.000000Z"),
        (-62_135_596_800, 1_000, "0001-01-01T00:00:00.000001Z"),
        (-62_135_596_800, 0, None),
        (-1, 999_999_000, "1969-12-31T23:59:59.999999Z"),
        (253_402_300_799, 999_999_999, "9999-12-31T23:59:59.999999Z"),
    ],
)
def test_distant_timestamps_are_exact(seconds, nanoseconds, text):
    document = decode_protobuf(sent_lease(message((1, seconds), (2, nanoseconds))))
    assert document["spec"]["acquireTime"] == text


def test_out_of_range_timestamp_is_rejected():
    with pytest.raises(BadRequest, match="years 1 to 9999"):
        decode_protobuf(sent_lease(message((1, 253_402_300_800))))


METADATA = {
    "name": "a",
    "namespace": "b",
    "uid": "1-2",
    "resourceVersion": "7",
    "generation": 3,
    "creationTimestamp": "2026-12-23T12:54:39Z",
    "labels": {"app": "a", "empty": ""},
    "finalizers": ["x", "y"],
    "ownerReferences": [{"apiVersion": "v1", "kind": "ConfigMap", "name": "o", "uid": "3", "controller": True}],
    "managedFields": [{"manager": "m", "fieldsType": "FieldsV1", "fieldsV1": {"f:data": {".": {}}}}],
}


def test_metadata_round_trips():
    # A ConfigMap has its metadata in the same field.
    assert decode_protobuf(encode_metadata({"kind": "ConfigMap", "apiVersion": "v1", "metadata": METADATA})) == {
        "kind": "ConfigMap",
        "apiVersion": "v1",
        "metadata": METADATA,
    }


def test_watch_event_is_length_prefixed_and_has_its_kind():
    event = {"type": "ADDED", "object": {"kind": "ConfigMap", "apiVersion": "v1", "metadata": METADATA}}
    frame = encode_event(event)
    assert int.from_bytes(frame[:4], "big") == len(frame) - 4
    parts = dict(fields(memoryview(frame)[4:]))
    ((_, raw),) = fields(parts[2])
    assert bytes(parts[1]) == b"ADDED"
    assert decode_protobuf(bytes(raw)) == event["object"]


def test_watch_error_event_has_its_status():
    status = {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Failure",
        "reason": "Expired",
        "code": 410,
    }
    ((_, _), (_, inner)) = fields(memoryview(encode_event({"type": "ERROR", "object": status}))[4:])
    ((_, raw),) = fields(inner)
    assert decode_protobuf(bytes(raw)) == status
