"""A `hosts.toml` in a node's mounts names certificates by the node's paths."""

import tomllib
from pathlib import Path

import pytest

from kajitori.cluster.nodes.registries import relocated_hosts_files


def relocate(directory: Path, text: str) -> dict[str, str]:
    (directory / "a.test").mkdir()
    (directory / "a.test" / "hosts.toml").write_text(text)
    return relocated_hosts_files(directory, lambda path: Path(str(path).replace("/mounted/", "/host/")))


def test_the_copy_has_the_hosts_paths_and_all_other_settings(tmp_path):
    text = """server = "https://a.test"
        ca = "/mounted/ca"
        header.x = "/mounted/y"
        host."https://z.test" = {ca = ["own.crt", "/other/ca"], client = [["/mounted/crt", ""]], skip_verify = false}
        host."http://b.test" = {}"""
    copy = tomllib.loads(relocate(tmp_path, text)["a.test"])
    assert list(copy.pop("host").items()) == [
        (
            "https://z.test",
            {"ca": [f"{tmp_path}/a.test/own.crt", "/other/ca"], "client": [["/host/crt", ""]], "skip_verify": False},
        ),
        ("http://b.test", {}),
    ]
    assert copy == {"server": "https://a.test", "ca": "/host/ca", "header": {"x": "/mounted/y"}}


@pytest.mark.parametrize("text", ['ca = "own.crt"', 'ca = "/other/ca"', "host = 1", "host.a = 1", "["])
def test_other_files_are_left_to_containerd(tmp_path, text):
    assert relocate(tmp_path, text) == {}
