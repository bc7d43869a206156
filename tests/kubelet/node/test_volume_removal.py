"""A volume's data is removed only if it is ours, unwanted, and not the source of a clone."""

from unittest.mock import ANY, AsyncMock, Mock, call

import pytest

from kajitori.api.kinds.core import PERSISTENT_VOLUME
from kajitori.api.objects import local_path
from kajitori.api.objects.local_path import being_cloned
from kajitori.kubelet.node import local_path_cleanup, volume_reconciler
from kajitori.kubelet.node.local_path_cleanup import LocalPathCleanup, is_removable
from kajitori.kubelet.node.volume_reconciler import BY_CLAIM, BY_SOURCE, VolumeReconciler
from tests.support.doubles import stub, write_files


@pytest.mark.parametrize(
    ("path", "expected"), [("/a/pv", True), ("/pv", False), ("a/b/pv", False), ("/a/../pv", False), ("/a/pv/b", False)]
)
def test_only_a_directory_named_for_the_volume_is_removable(path, expected):
    assert is_removable(path, "pv") == expected


@pytest.mark.parametrize("obstacle", ["", "clone", "foreign", "retained"])
async def test_each_obstacle_keeps_the_data(monkeypatch, tmp_path, obstacle):
    volume = {"metadata": {"name": "pv", "resourceVersion": "7", "finalizers": ["other", local_path.CLEANUP_FINALIZER]}}
    write_files(tmp_path, {"pv/data": "a", "draft/data": "a"})
    stub(monkeypatch, local_path, "path_of", str(tmp_path / "pv"))
    stub(monkeypatch, local_path, "removes_data", obstacle != "retained")
    stub(monkeypatch, local_path_cleanup, "draft_of", effect=lambda _, root: root / "draft")
    stub(monkeypatch, local_path_cleanup, "data_of", effect=lambda _, root: root / "pv")
    cleanup = LocalPathCleanup(
        client := AsyncMock(),
        "a",
        {str(tmp_path / "pv"): obstacle == "clone"}.get,
        claims_dir=tmp_path,
        owns_volumes_in={tmp_path: obstacle != "foreign"}.get,
    )
    assert await cleanup.reconcile(volume) == (5 if obstacle == "clone" else None)
    assert (tmp_path / "pv/data").exists() == bool(obstacle)
    released = call(PERSISTENT_VOLUME, "pv", {"metadata": {"finalizers": ["other"], "resourceVersion": "7"}})
    assert client.patch.mock_calls == [released] * (obstacle != "clone")


@pytest.mark.parametrize(("result", "is_retried"), [(None, False), (5, True), (OSError(), True)])
async def test_unfinished_work_is_retried_and_the_cleanup_knows_the_sources_of_clones(monkeypatch, result, is_retried):
    handler = Mock(reconcile=AsyncMock(side_effect=[result, None, None]))
    _, cleanup, _, _ = (
        stub(monkeypatch, volume_reconciler, name, handler)
        for name in ("LocalPathCreation", "LocalPathCleanup", "VolumeExpansion", "KeyedTasks")
    )
    indexed = {key: [{"metadata": {"name": "pv"}}] for key in ((BY_CLAIM, "shop/c"), (BY_SOURCE, "/source"))}
    volumes, config = Mock(by_index=lambda *key: indexed.get(key, []), get=lambda _: {"metadata": {}}), Mock()
    reconciler = VolumeReconciler("client", Mock(informer=lambda _: volumes), None, None, config, {})
    await reconciler.mounted("shop", "c")
    assert handler.add.mock_calls == [call("pv")] * is_retried
    cleanup.assert_called_once_with(
        "client",
        config.node_name,
        ANY,
        claims_dir=config.claims_dir,
        owns_volumes_in=config.owns_volumes_in,
        check_path=config.check_volume_path,
    )
    volumes.add_index.assert_any_call(BY_SOURCE, being_cloned)
    assert list(map(cleanup.call_args.args[2], ("/source", "/other"))) == [True, False]
