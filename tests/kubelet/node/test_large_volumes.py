"""A node under disk pressure reports the volumes that take much of that disk."""

import os
from pathlib import Path
from types import SimpleNamespace

from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.node import large_volumes
from kajitori.kubelet.node.directory_sizes import DirectorySizes


async def test_only_a_large_volume_on_the_same_disk_is_reported(tmp_path, monkeypatch):
    monkeypatch.setattr(large_volumes, "disk_usage", lambda _: SimpleNamespace(used=4 << 20))
    for name, size_bytes in {"large": 2 << 20, "small": 100}.items():
        (tmp_path / name).mkdir()
        (tmp_path / name / "file").write_bytes(os.urandom(size_bytes))
    volumes = [{"spec": {"local": {"path": str(tmp_path / name)}}} for name in ("missing", "small", "large")]
    sizes = DirectorySizes(VirtualClock())
    assert await large_volumes.find_large(volumes, [tmp_path], sizes) == [
        (volumes[2], "The volume takes 2Mi, 50% of the used disk space")
    ]
    assert not await large_volumes.find_large(volumes, [Path("/proc")], sizes)
