"""Changes of immutable fields are rejected; errors print values as upstream's internal types do."""

import pytest

from kajitori.api.kinds import apps, dynamic_resources, events, scheduling, storage


def rejected(resource, new, old):
    rule = resource.validate_update or resource.revalidate
    return [str(error) for error in rule(new, old)]


@pytest.mark.parametrize(
    ("resource", "new", "old", "expected"),
    [
        (
            apps.REPLICA_SET,
            {
                "spec": {
                    "selector": {"matchExpressions": [{"key": "a", "operator": "Exists"}], "matchLabels": {"a": "b"}}
                }
            },
            {"spec": {"selector": {"matchLabels": {"a": "c"}}}},
            'spec.selector: Invalid value: {"matchLabels":{"a":"b"},'
            '"matchExpressions":[{"key":"a","operator":"Exists"}]}',
        ),
        (
            storage.VOLUME_ATTACHMENT,
            {"spec": {"attacher": "d", "nodeName": "n", "source": {"persistentVolumeName": "q"}}},
            {"spec": {"attacher": "d", "nodeName": "n", "source": {"persistentVolumeName": "p"}}},
            'spec: Invalid value: {"Attacher":"d","Source":{"PersistentVolumeName":"q","InlineVolumeSpec":null},'
            '"NodeName":"n"}',
        ),
        (
            storage.CSI_NODE,
            {"spec": {"drivers": [{"name": "d", "nodeID": "j", "allocatable": {"count": 5}}]}},
            {"spec": {"drivers": [{"name": "d", "nodeID": "i"}]}},
            'spec.drivers: Invalid value: {"Name":"d","NodeID":"j","TopologyKeys":null,"Allocatable":null}',
        ),
        (
            events.EVENT,
            {"metadata": {"namespace": "default"}, "regarding": {"kind": "Pod"}},
            {"metadata": {"namespace": "default"}, "regarding": {"kind": "Node"}},
            'involvedObject: Invalid value: {"Kind":"Pod","Namespace":"","Name":"","UID":"","APIVersion":"",'
            '"ResourceVersion":"","FieldPath":""}',
        ),
        (
            storage.CSI_DRIVER,
            {"spec": {"attachRequired": True}},
            {"spec": {}},
            "spec.attachedRequired: Invalid value: true",
        ),
    ],
)
def test_change_of_an_immutable_field_is_rejected(resource, new, old, expected):
    assert rejected(resource, new, old) == [f"{expected}: field is immutable"]


def test_allocatable_volume_count_is_mutable():
    new, old = ({"spec": {"drivers": [{"name": "d", "allocatable": {"count": count}}]}} for count in (1, 2))
    assert rejected(storage.CSI_NODE, new, old) == []


def test_resource_claim_update_rejects_only_a_changed_spec():
    rule = dynamic_resources.RESOURCE_CLAIM.revalidate
    assert rule({"spec": {}}, {"spec": {}}) == []
    (error,) = rule({"spec": {"devices": {"requests": [{"name": "r"}]}}}, {"spec": {}})
    assert str(error).startswith('spec: Invalid value: {"Devices":{"Requests":[{"Name":"r","Exactly":null,')


def test_generation_increments_only_for_some_fields():
    driver = {"metadata": {}, "spec": {"podInfoOnMount": True}}
    storage.CSI_DRIVER.prepare_update(driver, {"metadata": {}, "spec": {}})
    priority_class = {"metadata": {}}
    scheduling.PRIORITY_CLASS.prepare_create(priority_class)
    assert (driver["metadata"], priority_class["metadata"]) == ({"generation": 1}, {"generation": 1})
