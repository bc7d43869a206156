"""The directory of a local-path volume is created once."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from kajitori.api.kinds.core import PERSISTENT_VOLUME
from kajitori.api.objects import local_path
from kajitori.controllers.volumes.local_path_volume import make_volume
from kajitori.kubelet.volumes.local_directory import create_directory, require_directory
from kajitori.kubelet.volumes.payload import MissingPart
from kajitori.testing.cluster import ControlPlane


def provisioned(folder: Path) -> dict[str, Any]:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claim = {"metadata": {"name": "data", "namespace": "default", "uid": "1"}, "spec": spec}
    storage_class = {**local_path.storage_class("standard", is_default=True), "reclaimPolicy": "Retain"}
    return make_volume(claim, storage_class, {"metadata": {"name": "n1"}}, str(folder))


def test_a_vanished_directory_is_not_created_again(tmp_path: Path) -> None:
    async def main() -> None:
        async with ControlPlane() as plane:
            cached = await plane.client.create(PERSISTENT_VOLUME, provisioned(tmp_path))
            await create_directory(plane.client, cached)
            assert (tmp_path / "pvc-1").stat().st_mode & 0o777 == 0o777
            require_directory(cached)
            (tmp_path / "pvc-1").rmdir()
            await create_directory(plane.client, cached)
            with pytest.raises(MissingPart, match="pvc-1 is missing on this node"):
                require_directory(cached)

    asyncio.run(main())
