"""A pod of a scheduling trial is decoded and validated like one that is created."""

import pytest

from kajitori.api.errors import StatusError
from kajitori.apiserver.pods.explanations import decode_pods
from tests.support.why import pod


@pytest.mark.parametrize("priority", [-1e30, -(10**18), "high"])
def test_a_priority_that_is_no_int32_is_rejected(priority):
    with pytest.raises(StatusError, match="priority") as raised:
        decode_pods([{"pod": {"metadata": {"name": "a"}, "spec": {"priority": priority}}}])
    assert raised.value.code == 400


SPREAD = {"maxSkew": 0, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule"}


@pytest.mark.parametrize(
    ("workload", "code", "message"),
    [
        ({"pod": pod("a", cpu="-4")}, 422, r"resources.requests\[cpu\]"),
        ({"pod": pod("a", topologySpreadConstraints=[SPREAD])}, 422, "maxSkew"),
        ({"pod": pod("a") | {"metadata": {"name": "a", "labels": {"a b": "c"}}}}, 422, "metadata.labels"),
        ({"pod": pod("")}, 400, "metadata.name"),
        ({"pod": pod("a"), "replicas": -1}, 400, "replicas"),
        ({"pod": pod("a"), "replicas": "2"}, 400, "replicas"),
    ],
)
def test_an_invalid_workload_is_rejected(workload, code, message):
    with pytest.raises(StatusError, match=message) as raised:
        decode_pods([workload])
    assert raised.value.code == code


def test_a_pod_gets_its_defaults_and_loses_its_claims():
    given = pod("a", resourceClaims=[{"name": "gpu", "resourceClaimName": "gpu"}])
    given["spec"]["containers"][0]["resources"] = {"limits": {"cpu": "2"}, "claims": [{"name": "gpu"}]}
    decode_pods([{"pod": given}])
    assert given["spec"]["containers"][0]["resources"] == {"limits": {"cpu": "2"}, "requests": {"cpu": "2"}}
    assert "resourceClaims" not in given["spec"]
