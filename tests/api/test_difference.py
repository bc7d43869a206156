import pytest

from kajitori.api.difference import difference

A, B = {"name": "a", "image": "1"}, {"name": "b"}


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ({"a": {"b": 1}}, {"a": {"b": None}}, [{"path": "a.b", "old": 1, "new": None}]),
        ({"l": {"x.io/y": "1"}}, {"l": {"z": "2"}}, [{"path": 'l["x.io/y"]', "old": "1"}, {"path": "l.z", "new": "2"}]),
        ({"c": [A]}, {"c": [B, A]}, [{"path": "c[name=b]", "new": B}]),
        ({"c": [A]}, {"c": [A | {"image": "2"}]}, [{"path": "c[name=a].image", "old": "1", "new": "2"}]),
        ({"c": [{"p": 1}]}, {"c": [{"p": 2}]}, [{"path": "c[0].p", "old": 1, "new": 2}]),
        ({"c": ["x"]}, {"c": ["x", "y"]}, [{"path": "c", "old": ["x"], "new": ["x", "y"]}]),
        ({"metadata": {"resourceVersion": "1"}}, {"metadata": {"resourceVersion": "2"}}, []),
    ],
)
def test_difference(old, new, expected):
    assert difference(old, new) == expected


def test_reordered_and_duplicate_items_differ():
    assert difference({"c": [A, B]}, {"c": [B, A]})
    assert difference({"c": [A, A]}, {"c": [A]}) == [{"path": "c[1]", "old": A}]
