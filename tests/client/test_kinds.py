"""Kinds are named as for kubectl."""

import pytest

from kajitori.api.registry import BUILTIN
from kajitori.api.resource import Resource
from kajitori.client.kinds import named, to_kind


@pytest.mark.parametrize(
    ("word", "expected"),
    [
        ("Deploy", "deployments.apps"),
        ("deployments.v1.apps", "deployments.apps"),
        ("ingress.networking", "ingresses.networking.k8s.io"),
        ("events.events.k8s.io", "events.events.k8s.io"),
        ("pods.v1.", "pods"),
        ("deployments.v2.apps", None),
        ("pods.apps", None),
        ("", None),
    ],
)
def test_a_word_names_the_same_kind_for_every_client(word, expected):
    assert getattr(named(word, BUILTIN), "qualified_name", None) == expected
    assert {each.qualified_name for each in BUILTIN if to_kind(each).is_named(word)} == {expected} - {None}


def test_a_whole_group_comes_before_a_longer_one():
    longer, whole = (Resource(group=group, version="v1", kind="A", plural="as") for group in ("a.io.org", "a.io"))
    assert named("as.a.io", [longer, whole]) is whole
