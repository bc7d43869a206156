"""The comparison with upstream's kubelet names cgroups alike for both drivers, and hides no difference."""

from pathlib import Path

import pytest

from tools.vm import comparison
from tools.vm.comparison import differences, name_cgroup


@pytest.mark.parametrize(
    ("directory", "name"),
    [
        (".", "kubepods"),
        ("burstable", "kubepods/burstable"),
        ("top-kubepods-burstable.slice", "kubepods/burstable"),
        ("burstable/pod1-2", "web"),
        ("kubepods-pod1_2.slice", "web"),
        ("pod1-2/abc", "web/main"),
        ("kubepods-pod1_2.slice/cri-containerd-fff.scope", "web/sandbox"),
    ],
)
def test_a_cgroup_has_one_name_with_both_drivers(directory, name):
    assert name_cgroup(Path(directory), {"1.2": "web", "abc": "web/main"}) == name


def test_only_a_listed_difference_is_explained(monkeypatch):
    monkeypatch.setattr(comparison, "EXPLAINED", {"b": "why"})
    assert differences({"a": 1, "b": 1, "bb": 1}, {"a": 1, "b": 2, "c": 3}) == (
        ["b: ours 1, upstream 2 (why)"],
        ["bb: ours 1, upstream None", "c: ours None, upstream 3"],
    )
