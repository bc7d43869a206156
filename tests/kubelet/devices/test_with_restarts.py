"""Assignments and plugins across restarts."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.devices import checkpoint
from kajitori.kubelet.devices.checkpoint import Checkpoint
from kajitori.kubelet.devices.device_plugins import DevicePlugins, PluginDevice, PluginResource
from kajitori.kubelet.devices.edits import DeviceProblem
from tests.support.doubles import stub


def test_a_checkpoint_of_a_later_release_is_never_overwritten(tmp_path):
    (path := tmp_path / "a").write_text(text := '{"version": 2, "entries": {}}')
    with pytest.raises(DeviceProblem, match=r"version 2.*drain"):
        Checkpoint(path).put("a", 1)
    assert path.read_text() == text


def test_an_assignment_counts_only_once_it_is_on_disk(tmp_path, monkeypatch):
    write = stub(monkeypatch, checkpoint, "replace_file", effect=OSError(28, "disk full"))
    with pytest.raises(DeviceProblem, match="disk full"):
        (found := Checkpoint(tmp_path / "a")).put("a", 1)
    assert found.entries == {} and write.call_args.kwargs == {"durable": True}


async def test_only_the_present_socket_of_a_plugin_deregisters_it():
    clock, plugin = VirtualClock(), SimpleNamespace(name="a/gpu", socket="new")
    plugins = DevicePlugins(clock, stored := Mock(entries={}), Mock())
    plugins.resources["a/gpu"] = PluginResource({"x": PluginDevice(True)}, plugin)
    for path, count in (("old", "1"), ("new", "0"), ("new", "0")):
        await plugins.deregister(SimpleNamespace(name="a/gpu", socket=path))
        assert (plugins.capacity(), plugins.allocatable()) == ({"a/gpu": "1"}, {"a/gpu": count})
    await clock.advance(301)
    stored.put.assert_called_once_with("a/gpu", None)
