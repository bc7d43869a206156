"""Statuses that drivers, nodes and the scheduler write about devices and storage."""

import pytest

from kajitori.api.kinds import admissionregistration, core, flowcontrol, storage
from kajitori.api.kinds.dynamic_resources import RESOURCE_CLAIM, RESOURCE_CLAIM_TEMPLATE
from kajitori.api.patch.apply import apply
from tests.support.devices import DRIVER, resource_claim

DEVICE = {"driver": DRIVER, "pool": "a", "device": "a"}
CONTAINER = {"name": "a", "resources": {"requests": {"example.com/gpu": "1"}}}


def allocation(**changes):
    return {"allocation": {"devices": {"results": [{"request": "gpu", **DEVICE, **changes}]}}}


def reported(**changes):
    return allocation() | {"devices": [DEVICE | changes]}


def health(name, state):
    resources = [{"name": name, "resources": [{"resourceID": "a", "health": state}]}]
    return {"containerStatuses": [{"name": "a", "allocatedResourcesStatus": resources}]}


@pytest.mark.parametrize(
    ("before", "status", "expected"),
    [
        ({}, reported(networkData={"ips": ["10.0.0.5/24"]}), []),
        ({}, allocation(request="other"), ["status.allocation.devices.results[0].request"]),
        ({}, allocation(shareID="x"), ["status.allocation.devices.results[0].shareID"]),
        (allocation(), allocation(device="b"), ["status.allocation"]),
        (allocation(), {}, []),
        (allocation(), reported(device="b"), ["status.devices[0]"]),
        (allocation(), reported(networkData={"ips": ["10.0.0.5"]}), ["status.devices[0].networkData.ips[0]"]),
        (allocation(), reported(data={"a": "x" * 11000}), ["status.devices[0].data"]),
    ],
)
def test_status_of_a_resource_claim(before, status, expected):
    new, old = (resource_claim("a") | {"status": each} for each in (status, before))
    assert [error.field for error in RESOURCE_CLAIM.validate_update_of("status")(new, old)] == expected


def test_the_report_about_a_device_goes_with_its_allocation():
    new = {"status": {"devices": [DEVICE]}}
    RESOURCE_CLAIM.subresource("status").prepare(new, {"status": reported()}, "")
    assert new["status"] == {}


@pytest.mark.parametrize(
    ("resource", "status", "expected"),
    [
        (core.PERSISTENT_VOLUME_CLAIM, {"allocatedResources": {"storage": "1", "example.com/a": "1"}}, []),
        (core.PERSISTENT_VOLUME_CLAIM, {"allocatedResources": {"cpu": "1"}}, ["allocatedResources"]),
        (core.PERSISTENT_VOLUME_CLAIM, {"allocatedResourceStatuses": {"storage": "x"}}, ["allocatedResourceStatuses"]),
        (core.PERSISTENT_VOLUME_CLAIM, {"capacity": {"storage": "-1"}}, ["capacity[storage]"]),
        (core.POD, health("example.com/gpu", "Healthy"), []),
        (core.POD, health("claim:a", "Healthy"), ["containerStatuses[0].allocatedResourcesStatus[0].name"]),
        (
            core.POD,
            {"extendedResourceClaimStatus": {"resourceClaimName": "a"}},
            ["extendedResourceClaimStatus.requestMappings"],
        ),
        (
            admissionregistration.VALIDATING_ADMISSION_POLICY,
            {
                "typeChecking": {
                    "expressionWarnings": [{"warning": "a", "fieldRef": each} for each in ("spec.a[0].b", "/")]
                }
            },
            ["typeChecking.expressionWarnings[1].fieldRef"],
        ),
    ],
)
def test_other_statuses(resource, status, expected):
    old = {"metadata": {}, "spec": {"containers": [CONTAINER]}}
    found = resource.validate_update_of("status")(old | {"status": status}, old)
    assert [error.field.removeprefix("status.") for error in found] == expected


@pytest.mark.parametrize(
    ("resource", "obj", "expected"),
    [
        (
            core.NODE,
            {"status": {"declaredFeatures": ["B", "A", "c"]}},
            ["status.declaredFeatures[1]", "status.declaredFeatures[2]"],
        ),
        (RESOURCE_CLAIM_TEMPLATE, {"spec": {"metadata": {"name": "a", "labels": {"a": "b"}}}}, ["spec.metadata.name"]),
        (
            storage.VOLUME_ATTACHMENT,
            {
                "spec": {"attacher": "a", "nodeName": "a", "source": {"persistentVolumeName": "a"}},
                "status": {"attachError": {"errorCode": -1}},
            },
            ["status.attachError.errorCode"],
        ),
    ],
)
def test_fields_that_are_checked_with_the_whole_object(resource, obj, expected):
    assert [error.field for error in resource.validate({"metadata": {}, **obj})] == expected


def test_an_applied_item_with_an_empty_key_reaches_validation():
    resource = flowcontrol.PRIORITY_LEVEL_CONFIGURATION
    live = {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": {"name": "a"}}
    new = apply(resource, live, live | {"status": {"conditions": [{"type": ""}]}}, "a", "", subresource="status")
    assert [error.field for error in resource.validate_update_of("status")(new, live)] == ["status.conditions[0].type"]
