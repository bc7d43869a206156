"""The revision is read from an annotation, which any user may have written."""

import pytest

from kajitori.api.well_known import ANNOTATION_REVISION
from kajitori.controllers.deployment.revisions import annotations_for, make_replica_set, next_revision


def replica_set(revision: str | None) -> dict:
    return {"metadata": {"name": "rs", "annotations": {} if revision is None else {ANNOTATION_REVISION: revision}}}


@pytest.mark.parametrize("text", [None, "", "x", "-3", "\u00b2", "9" * 5_000])
def test_non_numeric_revision_is_ignored(text):
    assert next_revision([replica_set("3"), replica_set(text)]) == 4
    deployment = {"metadata": {"name": "d"}}
    assert annotations_for(deployment, replica_set(text), 4)[ANNOTATION_REVISION] == "4"


def test_a_set_keeps_a_later_revision():
    assert annotations_for({"metadata": {"name": "d"}}, replica_set("7"), 4)[ANNOTATION_REVISION] == "7"


def test_a_long_name_leaves_room_for_the_hash() -> None:
    template = {"spec": {"containers": []}}
    deployment = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "d" * 253, "namespace": "default", "uid": "u"},
        "spec": {"selector": {"matchLabels": {"a": "b"}}, "template": template},
    }
    made = make_replica_set(deployment, 1, 1)["metadata"]
    assert len(made["name"]) == 253
    assert made["name"].endswith(f"-{made['labels']['pod-template-hash']}")
