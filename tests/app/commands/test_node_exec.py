"""A node's shell runs the host's scripts, but shows no other file of the host."""

import os

import pytest

from kajitori.app.commands.node_exec import _open_script


@pytest.mark.parametrize(
    ("words", "position"),
    [
        (["{}", "a"], 0),
        (["bash", "{}"], 1),
        (["/bin/sh", "{}"], 1),
        (["cat", "{}"], None),
        (["sh", "-c", "{}"], None),
        (["./script"], 0),
        (["script"], None),
        (["sh", "-e", "script"], 2),
    ],
)
def test_only_the_file_that_is_run_is_taken_along(tmp_path, monkeypatch, words, position):
    monkeypatch.chdir(tmp_path)
    (path := tmp_path / "script").touch()
    script = _open_script([word.format(path) for word in words])
    assert (script and script.position) == position
    if script:
        assert os.path.samestat(os.fstat(script.descriptor), path.stat()) and os.get_inheritable(script.descriptor)
        os.close(script.descriptor)
