"""Rejections of updates and patches that refer to another object than the stored one."""

import orjson
import pytest

MAPS = "/api/v1/namespaces/default/configmaps"
MERGE, APPLY = "application/merge-patch+json", "application/apply-patch+yaml"


async def send(plane, method, path, document, media="application/json"):
    status, _, raw = await plane.client.raw(method, path, orjson.dumps(document), {"content-type": media})
    return status, orjson.loads(raw)


def config_map(**metadata):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", **metadata}, "data": {"k": "v"}}


async def test_update_with_another_uid_returns_a_storage_error(plane):
    _, created = await send(plane, "POST", MAPS, config_map())
    status, response = await send(plane, "PUT", f"{MAPS}/a", config_map(uid="other"))
    assert status == 409
    assert response["message"] == (
        'Operation cannot be fulfilled on configmaps "a": StorageError: invalid object, Code: 4, Key: '
        "/registry/configmaps/default/a, ResourceVersion: 0, AdditionalErrorMsg: Precondition failed: UID in "
        f"precondition: other, UID in object meta: {created['metadata']['uid']}"
    )


async def test_create_on_update_checks_the_uid_precondition(plane):
    limits = {
        "apiVersion": "v1",
        "kind": "LimitRange",
        "metadata": {"name": "l", "uid": "x"},
        "spec": {"limits": []},
    }
    status, response = await send(plane, "PUT", "/api/v1/namespaces/default/limitranges/l", limits)
    assert status == 409 and response["message"].endswith("UID in precondition: x, UID in object meta: ")


async def test_services_and_runtime_classes_are_created_by_a_put(plane):
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "s"}, "spec": {"ports": [{"port": 80}]}}
    assert (await send(plane, "PUT", "/api/v1/namespaces/default/services/s", service))[0] == 201
    runtime = {"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": {"name": "r"}, "handler": "h"}
    assert (await send(plane, "PUT", "/apis/node.k8s.io/v1/runtimeclasses/r", runtime))[0] == 201


@pytest.mark.parametrize(
    ("method", "media", "document", "expected"),
    [
        ("PATCH", MERGE, {"metadata": {"uid": "x"}}, (422, 'metadata.uid: Invalid value: "x": field is immutable')),
        ("PATCH", MERGE, {"metadata": {"namespace": "x"}}, (400, "does not match the namespace sent on the request")),
        (
            "PUT",
            "application/json",
            config_map(namespace="x"),
            (400, "does not match the namespace sent on the request"),
        ),
    ],
)
async def test_neither_uid_nor_namespace_change(plane, method, media, document, expected):
    await send(plane, "POST", MAPS, config_map())
    status, response = await send(plane, method, f"{MAPS}/a", document, media)
    assert status == expected[0] and response["message"].endswith(expected[1])


async def test_status_apply_checks_existence_before_the_body(plane):
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "status": {"conditions": [7]}}
    path = "/api/v1/namespaces/default/pods/a/status?fieldManager=m"
    assert (await send(plane, "PATCH", path, pod, APPLY))[0] == 404


async def test_manager_without_fields_has_no_entry(plane):
    await send(plane, "POST", MAPS, config_map())
    status, response = await send(plane, "PATCH", f"{MAPS}/a", {"data": None}, MERGE)
    assert status == 200 and "managedFields" not in response["metadata"]


@pytest.mark.parametrize(
    ("said", "field", "shown"),
    [
        ({"deletionTimestamp": "2026-01-01T00:00:00Z"}, "deletionTimestamp", '"2026-01-01T00:00:00Z"'),
        ({"deletionGracePeriodSeconds": 0}, "deletionGracePeriodSeconds", "0"),
    ],
)
async def test_update_cannot_set_the_deletion_timestamp(plane, said, field, shown):
    await send(plane, "POST", MAPS, config_map())
    for method, media in (("PUT", "application/json"), ("PATCH", MERGE)):
        status, response = await send(plane, method, f"{MAPS}/a", config_map(**said), media)
        assert status == 422
        assert response["message"] == (
            f'ConfigMap "a" is invalid: metadata.{field}: Invalid value: {shown}: field is immutable'
        )


async def test_update_cannot_clear_the_deletion_timestamp(plane):
    await send(plane, "POST", MAPS, config_map(finalizers=["e.x/f"]))
    _, deleted = await send(plane, "DELETE", f"{MAPS}/a", {})
    held = config_map(finalizers=["e.x/f"])
    status, kept = await send(plane, "PUT", f"{MAPS}/a", held)
    assert status == 200
    for field in ("deletionTimestamp", "deletionGracePeriodSeconds"):
        assert kept["metadata"][field] == deleted["metadata"][field]
    status, _ = await send(plane, "PUT", f"{MAPS}/a", config_map(deletionGracePeriodSeconds=5))
    assert status == 422


async def test_manager_in_managed_fields_is_validated_like_the_field_manager_option(plane):
    await send(plane, "POST", MAPS, config_map())
    entry = {"operation": "Update", "apiVersion": "v1", "fieldsType": "FieldsV1", "fieldsV1": {"f:data": {}}}
    given = {"metadata": {"managedFields": [{**entry, "manager": "y" * 129}]}}
    status, response = await send(plane, "PATCH", f"{MAPS}/a", given, MERGE)
    assert status == 422
    assert "metadata.managedFields[0].manager: Too long: may not be more than 128 bytes" in response["message"]
