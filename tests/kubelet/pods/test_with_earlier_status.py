"""A restarted agent continues from the status that it has written."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from kajitori.kubelet.pods.granted import as_reported
from kajitori.kubelet.pods.status import _next_container_status
from kajitori.kubelet.pods.status_patch import status_patch


@pytest.mark.parametrize(("in_force", "cpu"), [(False, "2"), (True, "1")])
def test_pod_level_resources_are_read_back_without_overhead_and_containers(in_force, cpu):
    spec = {
        "containers": [],
        "overhead": {"cpu": "1"},
        "resources": {"requests": {"cpu": "9"}, "limits": {"memory": "9"}},
    }
    status = {
        "allocatedResources": {"cpu": "3", "memory": "1"},
        "resources": {"requests": {"cpu": "2"}, "limits": {"cpu": "5", "memory": "4"}},
    }
    assert as_reported({"spec": spec, "status": status}, in_force=in_force)["spec"]["resources"] == {
        "requests": {"cpu": cpu},
        "limits": {"memory": "4"},
    }


def test_a_patch_removes_a_reason_that_no_longer_holds():
    assert status_patch("u", {"reason": "a", "message": "a"}, {"message": "b"})["status"] == {
        "reason": None,
        "message": "b",
    }


@pytest.mark.parametrize(
    ("state", "is_shown"), [({"terminated": {"exitCode": 0, "message": "new"}}, True), ({"running": {}}, False)]
)
def test_a_container_that_has_ended_for_good_gets_updates_but_never_runs_again(monkeypatch, state, is_shown):
    old, new = {"name": "a", "state": {"terminated": {"exitCode": 0}}}, {"name": "a", "state": state}
    monkeypatch.setattr("kajitori.kubelet.pods.status.container_status", Mock(return_value=new))
    pod = SimpleNamespace(spec={"restartPolicy": "Never", "containers": [{"name": "a"}]})
    assert _next_container_status(pod, {"name": "a"}, "containerStatuses", {"containerStatuses": [old]}, False) == (
        new if is_shown else old
    )
