"""The single walk over a new or changed object finds the same fields as the general comparison."""

import copy
from unittest.mock import patch

import orjson
import pytest
from hypothesis import given
from hypothesis import strategies as st

from kajitori.api.kinds.apps import DEPLOYMENT
from kajitori.api.kinds.core import CONFIG_MAP, EVENT, POD, SERVICE
from kajitori.api.kinds.rbac import CLUSTER_ROLE
from kajitori.api.patch import managed_fields
from kajitori.api.patch.field_sets import to_fields_v1
from kajitori.api.patch.managed_fields import STRIPPED, update
from kajitori.api.patch.typed import changed_fields, compare, merge
from kajitori.api.schema import conform
from kajitori.api.schema.conform import empty_object
from kajitori.api.schema.structural import resource_node

CONTAINER = {"name": "c", "image": "i", "ports": [{"containerPort": 80}, {"containerPort": 81, "protocol": "UDP"}]}
OBJECTS = [
    (CONFIG_MAP, {"metadata": {"name": "a"}}),
    (CONFIG_MAP, {"metadata": {"name": "a", "labels": {"x": "y"}, "finalizers": ["a/b"]}, "data": {"k": ""}}),
    (POD, {"metadata": {"name": "p", "annotations": {"a": "b"}}, "spec": {"containers": [CONTAINER]}}),
    (
        DEPLOYMENT,
        {"metadata": {"name": "d"}, "spec": {"selector": {}, "template": {"spec": {"containers": [CONTAINER]}}}},
    ),
    (SERVICE, {"metadata": {"name": "s"}, "spec": {"ports": [{"port": 80, "targetPort": "http"}], "selector": {}}}),
    (CLUSTER_ROLE, {"metadata": {"name": "r"}, "rules": [{"verbs": ["get"], "apiGroups": [""]}]}),
    (CLUSTER_ROLE, {"metadata": {"name": "r"}, "rules": []}),
]


def by_comparison(resource, obj):
    changes = compare(resource_node(resource), empty_object(resource), obj)
    return to_fields_v1(frozenset(changes.added | changes.modified) - STRIPPED)


@pytest.mark.parametrize(("resource", "obj"), OBJECTS)
def test_created_fields_equal_the_full_comparison(resource, obj):
    conform(resource, obj)
    expected = by_comparison(resource, obj)
    update(resource, obj, None, "tester", "2026-01-01T00:00:00Z")
    entries = obj["metadata"].get("managedFields", [])
    assert [entry["fieldsV1"] for entry in entries] == ([expected] if expected else [])


_ABOUT = {"kind": "Pod", "name": "p", "namespace": "default"}


@given(
    st.fixed_dictionaries(
        {"involvedObject": st.sampled_from(({}, _ABOUT, {**_ABOUT, "name": ""}, {"name": "q"}))},
        optional={
            "count": st.integers(0, 2),
            "message": st.sampled_from(("", "a", "b")),
            "eventTime": st.sampled_from((None, "2026-01-01T00:00:00.000000Z")),
            "source": st.sampled_from(({}, {"component": "c"}, {"component": ""}, {"component": "c", "host": "h"})),
        },
    )
)
def test_created_fields_are_right_for_objects_of_one_shape(event):
    """Such objects share what the first of them was found to own."""
    test_created_fields_equal_the_full_comparison(EVENT, {"metadata": {"name": "e"}, **copy.deepcopy(event)})


@given(
    st.fixed_dictionaries(
        {},
        optional={
            "replicas": st.integers(0, 2),
            "selector": st.sampled_from(({}, {"matchLabels": {"a": "b"}}, {"matchLabels": {"c": "d"}})),
            "strategy": st.sampled_from(({}, {"type": "Recreate"})),
            "template": st.fixed_dictionaries(
                {},
                optional={
                    "metadata": st.sampled_from(({}, {"labels": {"a": "b"}}, {"labels": {"a": "", "c": "d"}})),
                    "spec": st.sampled_from(({}, {"containers": []}, {"containers": [CONTAINER]}, {"nodeName": "n"})),
                },
            ),
        },
    )
)
def test_created_fields_are_right_for_objects_with_equal_subtrees(spec):
    """Such objects share what was found to be owned in each part."""
    test_created_fields_equal_the_full_comparison(DEPLOYMENT, {"metadata": {"name": "d"}, "spec": copy.deepcopy(spec)})


VALUES = st.recursive(
    st.none() | st.booleans() | st.integers(0, 2) | st.sampled_from(["", "a"]),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.sampled_from("abc"), inner, max_size=3),
    max_leaves=12,
)


@given(VALUES, VALUES)
def test_created_fields_are_right_for_arbitrary_documents(old, new):
    node = resource_node(CONFIG_MAP)
    old, new = {"data": old, "other": old}, {"data": new, "other": new}
    changes = compare(node, old, new)
    removed = []
    assert (changed_fields(node, old, new, removed=removed) or {}) == to_fields_v1(changes.added | changes.modified)
    assert bool(removed) == bool(changes.removed)


def _some(**fields):
    return st.fixed_dictionaries({}, optional=fields)


_TEXTS = st.sampled_from(("a", "b"))
_MAPS = st.dictionaries(_TEXTS, _TEXTS)
_CONDITION = st.fixed_dictionaries({"type": _TEXTS}, optional={"status": _TEXTS, "lastProbeTime": st.none() | _TEXTS})
_PODS = st.fixed_dictionaries(
    {"metadata": _some(name=_TEXTS, labels=_MAPS, finalizers=st.lists(_TEXTS, unique=True))},
    optional={
        "spec": _some(nodeName=_TEXTS, nodeSelector=_MAPS, securityContext=_some(runAsUser=st.integers(0, 1))),
        "status": _some(phase=_TEXTS, conditions=st.lists(_CONDITION, max_size=2)),
    },
)


@given(st.lists(st.tuples(_PODS, st.booleans(), _TEXTS, st.sampled_from(("", "status"))), max_size=5))
def test_update_fast_path_records_the_same_fields_as_the_general_path(writes):
    def recorded():
        pod = {"metadata": {"generateName": "p-"}}
        update(POD, pod, None, "creator", "0")
        for time, (sent, adds, manager, subresource) in enumerate(writes, 1):
            new = merge(resource_node(POD), pod, sent) if adds else sent
            new = {**new, "metadata": {**new["metadata"]}}
            update(POD, new, pod, manager, str(time), subresource)
            pod = new
            yield orjson.dumps(pod["metadata"].get("managedFields"))

    with patch.object(managed_fields, "_add", return_value=False):
        expected = list(recorded())
    assert list(recorded()) == expected
