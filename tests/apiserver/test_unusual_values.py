"""Values that Go clients can write: escaped JSON, text that is not UTF-8, and times at the ends of the range."""

import orjson
import pytest

from kajitori.api.protobuf.decoding import decode_protobuf
from kajitori.api.protobuf.encoding import encode_protobuf
from tools.harness.fakes.cluster import ControlPlane

JSON, PROTOBUF = "application/json", "application/vnd.kubernetes.protobuf"
REPLACED = "\N{REPLACEMENT CHARACTER}"


async def call(plane, method, path, body=b"", media=JSON, accept=JSON):
    code, _, text = await plane.client.raw(method, path, body=body, headers={"content-type": media, "accept": accept})
    return code, text


@pytest.mark.parametrize("accept", [JSON, PROTOBUF])
async def test_a_revision_has_the_bytes_that_go_wrote(accept):
    data = rb'{"z":"prepare \u0026\u0026 serve \u003c a \u003e b\u2028","a":"\\\u0026"}'
    path, adopt = "/apis/apps/v1/namespaces/default/controllerrevisions", b'{"metadata":{"labels":{"a":"b"}}}'
    async with ControlPlane() as plane:
        for request in (
            ("POST", path, b'{"metadata":{"name":"r"},"revision":1,"data":%s}' % data),
            ("PATCH", f"{path}/r", adopt, "application/merge-patch+json"),
            ("GET", f"{path}/r"),
            ("GET", path),
        ):
            assert data in (await call(plane, *request, accept=accept))[1], request


def test_invalid_bytes_are_replaced_in_every_kind_of_string():
    container = {"name": "~~", "args": ["~~"], "livenessProbe": {"tcpSocket": {"port": "~~"}}}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"labels": {"~~": "~~"}}, "spec": {"containers": [container]}}
    decoded = decode_protobuf(encode_protobuf(pod).replace(b"~~", "敗".encode()[:2]))
    assert orjson.dumps(decoded).decode().count(f'"{2 * REPLACED}"') == 5


@pytest.mark.parametrize(("length", "expected"), [(1024, 201), (1025, 422)])
async def test_an_event_may_be_cut_inside_a_character_at_its_limit(length, expected):
    event = {"apiVersion": "events.k8s.io/v1", "kind": "Event", "metadata": {"name": "e"}, "type": "Normal"}
    event |= dict.fromkeys(("reason", "action", "reportingController", "reportingInstance"), "x")
    event |= {"eventTime": "2027-01-01T00:00:00.000000Z", "regarding": {"namespace": "default"}, "note": "~" * length}
    body = encode_protobuf(event).replace(b"~" * length, ("敗" * 400).encode()[:length])
    async with ControlPlane() as plane:
        code, text = await call(plane, "POST", "/apis/events.k8s.io/v1/namespaces/default/events", body, PROTOBUF)
    assert code == expected, text


@pytest.mark.parametrize(("field", "fraction"), [("firstTimestamp", ""), ("eventTime", ".000000")])
@pytest.mark.parametrize("time", ["0001-01-01T00:00:00{}+09:00", "9999-12-31T23:59:59{}-00:01"])
async def test_a_time_outside_the_range_is_a_bad_request(field, fraction, time):
    body = orjson.dumps({"metadata": {"name": "e"}, field: time.format(fraction)})
    async with ControlPlane() as plane:
        code, text = await call(plane, "POST", "/api/v1/namespaces/default/events", body)
    assert code == 400 and b"the year must be from 1 to 9999" in text
