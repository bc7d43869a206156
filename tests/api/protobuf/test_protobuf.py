"""Protobuf bodies as kubectl 1.37 sent them, generated ones, and invalid ones."""

import base64
import contextlib
import json
import random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kajitori.api.document_size import LIST_OBJECTS_MAX
from kajitori.api.errors import BadRequest, RequestEntityTooLarge
from kajitori.api.protobuf.decoding import decode_protobuf
from kajitori.api.protobuf.encoding import encode_event, encode_protobuf, in_envelope
from kajitori.api.protobuf.numbers import message_of
from kajitori.api.protobuf.wire import Malformed, number_field
from kajitori.api.registry import Registry
from kajitori.api.schema import conform, conform_definition
from kajitori.upstream.features import Features, using
from kajitori.upstream.release import PATCHES
from tools.harness.protobuf import fields
from tools.harness.typed_objects import servable_kinds, typed_object, without_nothing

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


@pytest.mark.sweep
@pytest.mark.parametrize("minor", PATCHES)
def test_every_field_of_every_kind_survives_and_conforms(minor):
    """A field that is lost here lacks its number. `./run compare protobuf` gives such objects to Go."""
    rng = random.Random(minor)
    with using(Features(minor)):
        for api_version, kind in servable_kinds():
            for share in (0.4,) if kind.endswith("List") else (0, 0.5, 1):
                obj = typed_object(rng, api_version, kind, share)
                decoded = decode_protobuf(encode_protobuf(obj))
                assert without_nothing(decoded) == without_nothing(obj), kind
                conform_definition(message_of(api_version, kind), conformed := json.loads(json.dumps(decoded)))
                assert conformed == decoded, kind


@pytest.mark.parametrize("name", SENT)
def test_the_zeros_that_go_sends_are_dropped_as_in_json(name):
    decoded, conformed = (decode_protobuf(base64.b64decode(SENT[name])) for _ in range(2))
    conform_definition(message_of(decoded["apiVersion"], decoded["kind"]), conformed)
    assert decoded == conformed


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


@given(st.integers(-(2**63), 2**63 - 1) | st.integers(0, 20_000))
def test_wire_format_numbers(number):
    assert fields(number_field(3, number)) == [(3, number % 2**64)]


@pytest.mark.parametrize("broken", [b"\x08", b"\x0a\x05ab", b"\x09\x00", b"\x0b", b"\x08" + b"\xff" * 11, b"\x08\x01"])
def test_truncated_fields_wrong_types_and_invalid_text_are_rejected(broken):
    with pytest.raises(BadRequest, match="not valid protobuf"):
        decode_protobuf(in_envelope("v1", "ConfigMap", message((1, broken))))


def test_truncated_message_is_rejected():
    for broken in (b"\x08", b"\x0a\x05ab", b"\x09\x00", b"\x0d\x00", b"\x0b", b"\x08" + b"\xff" * 11):
        with pytest.raises(Malformed):
            fields(broken)


def test_a_struct_without_fields_is_kept():
    group = {
        "apiVersion": "scheduling.k8s.io/v1alpha2",
        "kind": "PodGroup",
        "spec": {"schedulingPolicy": {"basic": {}}},
    }
    sent = encode_protobuf(group)
    assert sent.endswith(message((1, b""))) and decode_protobuf(sent)["spec"] == group["spec"]


def test_fields_of_a_newer_client_are_ignored():
    assert decode_protobuf(in_envelope("v1", "ConfigMap", message((99, "new"), (4, 1))))["immutable"] is True


def test_quantities_are_canonical_or_rejected():
    def quota(cpu):
        return encode_protobuf({"apiVersion": "v1", "kind": "ResourceQuota", "spec": {"hard": {"cpu": cpu}}})

    assert decode_protobuf(quota("0.5"))["spec"]["hard"] == {"cpu": "500m"}
    with pytest.raises(BadRequest, match="quantities must match"):
        decode_protobuf(quota("much"))


def test_the_objects_of_all_lists_count_together():
    spec = message((1, b"")) + message((2, b"")) * LIST_OBJECTS_MAX
    with pytest.raises(RequestEntityTooLarge):
        decode_protobuf(in_envelope("v1", "Pod", message((2, spec))))


@pytest.mark.parametrize("keyword", ["not", "items", "additionalProperties"])
def test_a_schema_can_be_as_deep_as_in_json(keyword):
    schema = {}
    for _ in range(245):
        schema = {keyword: schema}
    spec = {"versions": [{"schema": {"openAPIV3Schema": schema}}]}
    sent = encode_protobuf({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "spec": spec})
    assert decode_protobuf(sent)["spec"]["versions"][0]["schema"]["openAPIV3Schema"] == schema


@pytest.mark.parametrize(("levels", "size"), [(5000, 0), (80, 1 << 20)])
def test_excessive_nesting_is_rejected(levels, size):
    nested = message((4, "x" * size))
    for number in (*[28] * levels, 1, 4, 7, 2):
        nested = message((number, nested))
    with pytest.raises(BadRequest, match="nested too deeply"):
        decode_protobuf(in_envelope("apiextensions.k8s.io/v1", "CustomResourceDefinition", nested))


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
    assert document["spec"].get("acquireTime") == text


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
    assert decode_protobuf(encode_protobuf({"kind": "ConfigMap", "apiVersion": "v1", "metadata": METADATA})) == {
        "kind": "ConfigMap",
        "apiVersion": "v1",
        "metadata": METADATA,
    }


def test_watch_event_is_length_prefixed_and_has_its_kind():
    event = {"type": "ADDED", "object": {"kind": "ConfigMap", "apiVersion": "v1", "metadata": METADATA}}
    frame = encode_event(event)
    assert int.from_bytes(frame[:4], "big") == len(frame) - 4
    parts = dict(fields(frame[4:]))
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
    ((_, _), (_, inner)) = fields(encode_event({"type": "ERROR", "object": status})[4:])
    ((_, raw),) = fields(inner)
    assert decode_protobuf(bytes(raw)) == status
