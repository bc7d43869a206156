"""The annotation that stands for `spec.loadBalancerSourceRanges`."""

import pytest

from kajitori.api.validation.services import revalidate_service, validate_service
from kajitori.api.well_known import ANNOTATION_SOURCE_RANGES


def service(ranges, kind="LoadBalancer", **spec):
    spec |= {"type": kind, "ports": [{"port": 80, "targetPort": 80, "protocol": "TCP"}], "sessionAffinity": "None"}
    spec |= {"internalTrafficPolicy": "Cluster"}
    if kind == "LoadBalancer":
        spec |= {"externalTrafficPolicy": "Cluster", "allocateLoadBalancerNodePorts": True}
    return {"metadata": {"annotations": {ANNOTATION_SOURCE_RANGES: ranges}}, "spec": spec}


@pytest.mark.parametrize(
    ("new", "count"),
    [
        (service(" 10.0.0.0/8 , fd00::/8"), 0),
        (service(" "), 0),
        (service("10.0.0.1"), 1),
        (service("10.0.0.0/8,,x"), 2),
        (service("10.0.0.0/8", "ClusterIP"), 1),
        (service("x", loadBalancerSourceRanges=["10.0.0.0/8"]), 0),
    ],
)
def test_each_range_must_be_a_cidr_of_a_load_balancer(new, count):
    assert [each.field for each in validate_service(new)] == [
        f"metadata.annotations[{ANNOTATION_SOURCE_RANGES}]"
    ] * count


@pytest.mark.parametrize("kind", ["LoadBalancer", "ClusterIP"])
def test_a_value_that_an_earlier_release_stored_blocks_no_update_until_it_changes(kind):
    assert revalidate_service(service("10.0.0.1", kind), service("10.0.0.1", kind)) == []
    assert revalidate_service(service("10.0.0.2", kind), service("10.0.0.1", kind))
