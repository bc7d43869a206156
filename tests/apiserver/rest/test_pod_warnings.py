"""A new pod's AppArmor annotation is copied to a field, which must not hide the warning about it."""

import orjson
import pytest

from kajitori.client.wire import warnings_in
from tools.harness.fakes.cluster import ControlPlane

KEY = "container.apparmor.security.beta.kubernetes.io/app"
FIELD = {"securityContext": {"appArmorProfile": {"type": "RuntimeDefault"}}}
WARNING = f'metadata.annotations[{KEY}]: deprecated since v1.30; use the "appArmorProfile" field instead'


@pytest.mark.parametrize(("of_pod", "of_container", "warned"), [({}, {}, [WARNING]), (FIELD, {}, []), ({}, FIELD, [])])
async def test_app_armor_annotation_without_its_field_gets_a_warning(of_pod, of_container, warned):
    spec = {"containers": [{"name": "app", "image": "app:1", **of_container}], **of_pod}
    pod = orjson.dumps({"metadata": {"name": "a", "annotations": {KEY: "runtime/default"}}, "spec": spec})
    async with ControlPlane() as plane:
        path, headers = "/api/v1/namespaces/default/pods", {"Content-Type": "application/json"}
        status, responded, _ = await plane.client.raw("POST", path, pod, headers)
    assert (status, warnings_in(responded)) == (201, warned)
