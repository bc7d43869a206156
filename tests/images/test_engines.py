"""`image load NAME` asks Docker, and then Podman."""

from pathlib import Path

import pytest

from kajitori.images.engines import name_in_pods, names_image, save_image
from kajitori.kit.errors import CommandError


def test_the_first_engine_that_has_the_image_provides_it(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    for engine, known in (("docker", "a:1"), ("podman", "b:latest")):
        (tmp_path / engine).write_text(
            f'#!/bin/sh\necho {engine}; [ "$*" = "save {known}" ] || {{ echo unknown >&2; exit 1; }}'
        )
        (tmp_path / engine).chmod(0o755)
    for name, engine in (("a:1", "docker"), ("b", "podman")):
        save_image(name, tmp_path / "saved")
        assert (tmp_path / "saved").read_text() == f"{engine}\n"
    with pytest.raises(CommandError, match="docker: unknown; podman: unknown"):
        save_image("c:1", tmp_path / "saved")
    with pytest.raises(CommandError, match="nor the name of an image"):
        save_image("--output=x", tmp_path / "saved")


def test_a_file_comes_before_an_image_but_a_directory_does_not(tmp_path):
    assert [names_image(Path(each)) for each in (__file__, "-", tmp_path, "web:1")] == [False, False, True, True]


def test_a_short_name_is_completed_as_in_a_pod():
    assert [name_in_pods(name) for name in ("web", "me/web:1")] == [
        "docker.io/library/web:latest",
        "docker.io/me/web:1",
    ]
