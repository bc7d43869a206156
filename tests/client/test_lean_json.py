"""Decoding without managedFields leaves everything else as it is."""

import orjson
import pytest

from kajitori.client.lean_json import loads_lean

ENTRY = {"manager": "m", "fieldsV1": {'k:{"name":"c"}': {}}}


def pod(entry=ENTRY, **spec):
    return {"metadata": {"name": "p", "managedFields": [entry], "uid": "u"}, "spec": {"containers": [{}], **spec}}


def test_an_object_and_the_items_of_a_list_lose_their_managers():
    lean = {"metadata": {"name": "p", "uid": "u"}, "spec": {"containers": [{}]}}
    assert loads_lean(orjson.dumps(pod())) == lean
    assert loads_lean(orjson.dumps({"items": [pod(), lean, pod()]}), -1) == {"items": [lean] * 3}


@pytest.mark.parametrize("entry", [{"manager": text} for text in ("]", "}]},", '}],"a":"', "]\\")] + [{"a": [[1]]}])
@pytest.mark.parametrize("count", [1, 2])
def test_a_bracket_among_the_managers_changes_nothing(entry, count):
    page = {"items": [pod(entry)] * count}
    assert loads_lean(orjson.dumps(page), -1) == page


def test_the_same_key_elsewhere_in_a_pod_stays():
    template = {"metadata": {"name": "", "managedFields": [ENTRY]}}
    found = pod(volumes=[{"ephemeral": {"volumeClaimTemplate": template}}], hostname='a,"managedFields":[]')
    for each in (found, {"spec": found["spec"]}):
        assert loads_lean(orjson.dumps(each))["spec"] == found["spec"]
        assert loads_lean(orjson.dumps([each]), -1)[0]["spec"] == found["spec"]


def test_malformed_json_is_an_error():
    with pytest.raises(orjson.JSONDecodeError):
        loads_lean(b'{"a":1,"managedFields":[{"manager"')
