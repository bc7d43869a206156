"""Objects that earlier versions have stored can still be changed."""

from copy import deepcopy

import pytest

from kajitori.api.errors import Invalid
from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object
from kajitori.api.schema.conform import conform
from kajitori.apiserver.rest.update_errors import check_update


def stored_pod() -> Object:
    pod: Object = {
        "metadata": {"name": "a", "namespace": "b", "uid": "u", "resourceVersion": "1", "finalizers": ["a.test/f"]},
        "spec": {"containers": [{"name": "c", "image": "i"}]},
    }
    pod["metadata"]["creationTimestamp"] = "2026-01-01T00:00:00Z"
    conform(POD, pod)
    assert POD.default is not None
    POD.default(pod)
    return pod


def test_field_added_by_defaulting_is_not_a_client_change() -> None:
    old = stored_pod()
    del old["spec"]["dnsPolicy"]
    new = deepcopy(old)
    new["metadata"]["finalizers"] = []
    assert POD.default is not None
    POD.default(new)
    assert new["spec"] != old["spec"]
    check_update(POD, new, old)
    new["spec"]["hostNetwork"] = True
    with pytest.raises(Invalid, match="pod updates may not change fields") as rejected:
        check_update(POD, new, old)
    assert "ClusterFirst" not in str(rejected.value)


def test_stored_invalid_value_blocks_neither_status_updates_nor_deletion() -> None:
    old = stored_pod()
    old["spec"]["runtimeClassName"] = ""
    new = deepcopy(old)
    new["status"] = {"phase": "Succeeded"}
    check_update(POD, new, old, "status")
    new = deepcopy(old)
    new["metadata"]["finalizers"] = []
    check_update(POD, new, old)
    new["spec"]["containers"][0]["image"] = "j"
    with pytest.raises(Invalid, match=r'spec\.runtimeClassName: Invalid value: ""'):
        check_update(POD, new, old)


def test_a_new_error_is_rejected_beside_one_that_was_stored() -> None:
    old = stored_pod()
    old["spec"]["runtimeClassName"] = ""
    new = deepcopy(old)
    new["metadata"]["annotations"] = {"kubernetes.io/config.mirror": "x"}
    with pytest.raises(Invalid, match=r"must set spec\.nodeName") as rejected:
        check_update(POD, new, old)
    assert "runtimeClassName" not in str(rejected.value)
