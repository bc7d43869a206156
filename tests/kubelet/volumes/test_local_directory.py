"""The directory of a local-path volume is created once."""

from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import pytest

from kajitori.api.errors import Forbidden
from kajitori.api.kinds.core import PERSISTENT_VOLUME
from kajitori.api.objects import local_path
from kajitori.controllers.volumes.local_path_volume import make_volume
from kajitori.kubelet.volumes.local_directory import create_directory, require_directory
from kajitori.kubelet.volumes.payload import MissingPart
from tools.harness.fakes.cluster import ControlPlane


def provisioned(folder: Path) -> dict[str, Any]:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claim = {"metadata": {"name": "data", "namespace": "default", "uid": "1"}, "spec": spec}
    storage_class = {**local_path.storage_class("standard", is_default=True), "reclaimPolicy": "Retain"}
    return make_volume(claim, storage_class, {"metadata": {"name": "n1"}}, str(folder))


async def test_a_vanished_directory_is_not_created_again(tmp_path: Path) -> None:
    async with ControlPlane() as plane:
        cached = await plane.client.create(PERSISTENT_VOLUME, provisioned(tmp_path))
        await create_directory(plane.client, cached)
        assert (tmp_path / "pvc-1").stat().st_mode & 0o777 == 0o777
        require_directory(cached)
        (tmp_path / "pvc-1").rmdir()
        await create_directory(plane.client, cached)
        with pytest.raises(MissingPart, match="pvc-1 is missing on this node"):
            require_directory(cached)


async def test_filled_directory_appears_only_when_complete_and_is_never_filled_again(tmp_path: Path) -> None:
    async def fill(draft: Path) -> None:
        (draft / (name := next(attempts))).touch()
        if name == "partial":
            raise OSError("no space")

    attempts = iter(["partial", "complete", "again"])
    metadata = {"name": "pv", "annotations": {local_path.NEW_ANNOTATION: "true"}}
    volume = {"metadata": metadata, "spec": {"hostPath": {"path": str(tmp_path / "pv")}}}
    client = AsyncMock(**{"get.return_value": volume, "patch.side_effect": [Forbidden("no"), volume]})
    with pytest.raises(OSError, match="no space"):
        await create_directory(client, volume, fill)
    assert not (tmp_path / "pv").exists() and not client.patch.called
    with pytest.raises(Forbidden):
        await create_directory(client, volume, fill)
    await create_directory(client, volume, fill)
    assert sorted(tmp_path.rglob("*")) == [tmp_path / "pv", tmp_path / "pv/complete"]
