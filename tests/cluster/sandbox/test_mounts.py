"""The sandbox's view of the host's directories. Nothing is mounted."""

import os
from pathlib import Path

from kajitori.cluster.datadir.sandbox import PRIVATE_DIRECTORIES
from kajitori.cluster.sandbox import mounts


def test_relative_links_out_of_a_private_directory_find_all_its_neighbours(tmp_path, monkeypatch):
    bound = {}
    monkeypatch.setattr(mounts, "_DRAFT", tmp_path)
    monkeypatch.setattr(mounts, "mount", lambda source, target, *_, **__: bound.update({target: Path(source)}))
    mounts._keep_originals()
    parents = {parent for directory in PRIVATE_DIRECTORIES for parent in Path(directory).parents}
    for entry in {entry for parent in parents for entry in parent.iterdir()} - parents:
        shown = tmp_path / mounts.HOST.name / entry.relative_to("/")
        inside = mounts.HOST / entry.relative_to("/")
        assert (bound.get(shown) or Path(os.path.normpath(inside.parent / shown.readlink()))) == entry
