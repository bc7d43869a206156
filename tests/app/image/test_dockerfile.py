"""The images that a Dockerfile names, its heredocs, and builds that are rejected before buildah runs."""

import hashlib
import os
import shutil
import tarfile

import pytest

from kajitori.app.image.build_command import build
from kajitori.app.image.buildah import Buildah
from kajitori.app.image.cache import cache_folder
from kajitori.app.image.dockerfile import read_dockerfile
from kajitori.cli.interface import CommandError, DockerfileOptions


@pytest.mark.parametrize(
    ("text", "images"),
    [
        ("from --platform=$BUILDPLATFORM golang:1 as Build\nFROM build\nFROM scratch", ["golang:1"]),
        ("FROM \\\r\n  # a comment\r\n  a:1\r\nRUN echo FROM b:1", ["a:1"]),
        ("# escape=`\nFROM `\n a:1", ["a:1"]),
        ('ARG V="2" R\nARG BASE=a:$V\nFROM ${R:-example.org}/${BASE}\nARG V=9\nFROM b:$V', ["example.org/a:2", "b:2"]),
        ("ARG GIVEN=1\nFROM a:${GIVEN}${GIVEN:+-slim}", ["a:7-slim"]),
        ("FROM a AS s\nCOPY --chown=1 --from=b:1 / /\nCOPY --from=s / /\nCOPY --from=0 / /", ["a", "b:1"]),
        ("FROM a\nRUN --mount=type=bind,from=c:1,target=/c tool --from=d", ["a", "c:1"]),
        ("FROM a\nRUN python <<END\nfrom os import sep\nEND\nFROM b", ["a", "b"]),
    ],
)
def test_images_are_found_and_stages_are_not_images(text, images):
    assert list(read_dockerfile(text, {"GIVEN": "7"}).images) == images


@pytest.mark.parametrize(
    ("instruction", "line"),
    [("RUN <<EOF", 2), ("COPY <<-'END' /a", 2), ('RUN echo "a <<b"', 0), ("RUN echo $((1<<x))", 0), ("ENV A <<B", 0)],
)
def test_heredocs_are_found(instruction, line):
    assert read_dockerfile(f"FROM a\n{instruction}\n", {}).heredoc_line == line


@pytest.mark.parametrize(
    ("source", "tags", "message"),
    [
        (".", (), "the image needs a name: .* -t NAME:TAG"),
        (".", ("Web:1",), "-t Web:1 is not a valid image name"),
        (".", ("web:1",), "has no Dockerfile or Containerfile: build .*image.toml instead"),
        ("image.toml", ("web:1",), "these options need the directory of a Dockerfile"),
    ],
)
def test_mistakes_are_named_with_their_fix(tmp_path, source, tags, message):
    (tmp_path / "image.toml").touch()
    with pytest.raises(CommandError, match=message):
        build(tmp_path / "none", tmp_path / source, DockerfileOptions(tags), None, load=False)


def test_an_old_buildah_rejects_a_heredoc_in_one_line(tmp_path, monkeypatch):
    (tmp_path / "buildah").write_text("#!/bin/sh\necho buildah version 1.28.2\n")
    (tmp_path / "buildah").chmod(0o755)
    (tmp_path / "Dockerfile").write_text("FROM a\n\nRUN <<EOF\ntrue\nEOF\n")
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    with pytest.raises(CommandError, match=r"Dockerfile:3: buildah 1\.28 does not support heredocs: install 1\.33"):
        build(tmp_path / "none", tmp_path, DockerfileOptions(("web:1",)), None, load=False)


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0 or shutil.which("buildah") is None, reason="needs root and buildah")
def test_an_export_with_cached_layers_equals_one_without(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    (context := tmp_path / "context").mkdir()
    (context / "Dockerfile").write_text("FROM scratch\nCOPY large /\nCOPY small /\n")
    (context / "large").write_bytes(b"x" * 100_000)
    destinations, run = [], Buildah.run

    def spy(buildah, *arguments):
        destinations.extend([arguments[-1].partition(":")[0]] if arguments[0] == "push" else [])
        return run(buildah, *arguments)

    def blobs(text):
        (context / "small").write_text(text)
        with tarfile.open(build(tmp_path / "none", context, DockerfileOptions(("web:1",)), None, load=False)) as tar:
            return {each.name: hashlib.sha256(tar.extractfile(each).read()).hexdigest() for each in tar}

    monkeypatch.setattr(Buildah, "run", spy)
    blobs("one")
    incremental = blobs("two")
    for layer in cache_folder().glob("layer-*"):
        layer.unlink()
    assert blobs("two") == incremental
    assert destinations == ["dir", "oci", "dir"]
    assert all(name.endswith(digest) for name, digest in incremental.items() if name.startswith("blobs/"))


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0 or shutil.which("buildah") is None, reason="needs root and buildah")
def test_a_stage_may_be_named_like_its_image_and_an_argument_may_come_from_the_environment(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setenv("FILE", "second")
    (context := tmp_path / "context").mkdir()
    for name in ("first", "second"):
        (context / name).touch()
    staged = "FROM base AS base\nARG FILE=absent\nCOPY $FILE /\nFROM scratch\nCOPY --from=base /second /\n"
    for tag, text in (("base", "FROM scratch\nCOPY first /\n"), ("web", staged)):
        (context / "Dockerfile").write_text(text)
        options = DockerfileOptions((tag,), build_args=("FILE",))
        assert build(tmp_path / "none", context, options, None, load=False).exists()
