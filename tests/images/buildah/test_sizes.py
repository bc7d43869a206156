"""The sizes in Buildah's table of layers."""

import json

from kajitori.images.buildah.program import Buildah
from tests.support.doubles import write_files
from tests.support.programs import fake_programs


def test_buildah_omits_the_size_of_an_empty_layer(tmp_path):
    layers = [{"diff-digest": "a", "diff-size": 7}, {"diff-digest": "b"}]
    write_files(tmp_path, {"storage/vfs-layers/layers.json": json.dumps(layers)})
    with fake_programs(tmp_path, {"buildah": "echo buildah version 1.28.2"}):
        assert Buildah(tmp_path).layer_sizes() == {"a": 7, "b": 0}
