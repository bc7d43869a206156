"""The choice of a builder, the use of BuildKit's clients (here scripts), and the settings for registries."""

import io
import json
import os
import subprocess
import tarfile
from pathlib import Path
from unittest.mock import Mock

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, write_record
from kajitori.images import buildkit
from kajitori.images.build_command import build
from kajitori.images.buildah.registries import _tls_flags, location_of, pull
from kajitori.images.dockerfile_build import choose_builder
from kajitori.images.oci import Layer, write_archive
from kajitori.images.options import DockerfileOptions
from kajitori.images.platforms import Platform
from kajitori.kit.errors import CommandError
from kajitori.kubelet.runtime.registries.model import Endpoint, Tls
from tests.support.doubles import stub
from tools.compare.dockerfiles.contents import configuration_of, files_of

PROGRAMS = {
    "buildah": """for last; do case $last in --authfile=*) login=$(cat "${last#*=}"); esac; done
case " $* " in
*' pull '*) echo $last $login >> "$HERE/pulls"; [ "$last" = "docker://$AVAILABLE" ] && echo id ;;
*' push '*) cp "$HERE/built.tar" "${last#*:}" ;;
*) echo buildah version 1.28.2
esac""",
    "buildctl": """case $1 in
debug) [ -n "$DAEMON" ] || { echo 'error: no daemon' >&2; exit 1; } ;;
build) printf '%s\\n' "$@" > "$HERE/arguments"
    for last; do :; done; last=${last#*dest=}; tar -x --keep-directory-symlink -f "$HERE/built.tar" -C "${last%?}"
esac""",
    "docker": """case "$1 $2" in
'buildx version') [ -n "$BUILDX" ] || { echo 'docker: unknown command: docker buildx' >&2; exit 1; } ;;
'buildx inspect') echo "$BUILDX" ;;
'buildx build') printf '%s\\n' "$@" > "$HERE/arguments" ;;
load*) tar -xOf "${3#--input=}" manifest.json > "$HERE/loaded" ;;
save*) cp "$HERE/built.tar" "${2#--output=}"
esac""",
}
ENGINE = "Name: default\nDriver:   docker\nStatus:   running\nBuildKit version: v0.23.2"


@pytest.fixture(autouse=True)
def programs(tmp_path, monkeypatch):
    for name, script in PROGRAMS.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setenv("HERE", str(tmp_path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    (tmp_path / "cache").mkdir()
    with tarfile.open(tmp_path / "layer.tar", "w") as layer:
        layer.addfile(tarfile.TarInfo("built"))


@pytest.mark.parametrize(
    ("daemon", "buildx", "messages"),
    [
        ("up", ENGINE, ["building with BuildKit (buildctl)"]),
        ("", ENGINE, ["buildctl is not used: error: no daemon", "building with BuildKit (docker buildx)"]),
        ("", "", ["buildx is not used: docker: unknown command: docker buildx", "building with buildah 1.28"]),
        ("", "Name: default\nError: no engine", ["buildx is not used: no engine", "building with buildah 1.28"]),
        ("", "Driver: podman\nStatus: running\nBuildkit version: N/A", ["building with buildah 1.28"]),
        ("", "Driver: remote\nStatus: inactive", ["building with buildah 1.28"]),
    ],
)
def test_the_first_builder_that_works_is_used_and_named(tmp_path, monkeypatch, capsys, daemon, buildx, messages):
    monkeypatch.setenv("DAEMON", daemon)
    monkeypatch.setenv("BUILDX", buildx)
    choose_builder("auto")
    assert capsys.readouterr().err.splitlines()[-len(messages) :] == messages


def test_a_chosen_builder_is_never_replaced(tmp_path, monkeypatch):
    monkeypatch.setenv("BUILDX", ENGINE)
    assert choose_builder("buildah").name == "buildah 1.28"
    with pytest.raises(CommandError, match="buildctl cannot be used: error: no daemon"):
        choose_builder("buildctl")


def test_buildctl_gets_the_options_and_an_earlier_build_as_the_base(tmp_path, monkeypatch):
    monkeypatch.setenv("DAEMON", "up")
    write_archive(tmp_path / "built.tar", "any:1", [Layer.of(tmp_path / "layer.tar")], {"User": "7"})
    (tmp_path / "Containerfile").write_text("FROM scratch")
    build(tmp_path / "none", tmp_path, DockerfileOptions(("base",)), None, load=False)
    (tmp_path / "Containerfile").write_text("FROM base AS one")
    options = DockerfileOptions(("web:1",), None, ("A=b,c", "DAEMON"), ("id=HERE",), "one", True, "aarch64")
    archive = build(tmp_path / "none", tmp_path, options, None, load=False)
    arguments = (tmp_path / "arguments").read_text().splitlines()
    expected = (
        "filename=Containerfile",
        "target=one",
        "platform=linux/arm64",
        "build-arg:A=b,c",
        "build-arg:DAEMON=up",
    )
    assert {*(f"--opt={each}" for each in expected), "--no-cache", "--secret=id=HERE,type=env,env=HERE"} < {*arguments}
    assert any(each.startswith("--opt=context:base=oci-layout://base0@sha256:") for each in arguments)
    assert (list(files_of(archive)), configuration_of(archive)["User"]) == (["built"], "7")


def test_the_image_of_docker_engine_is_saved_and_becomes_an_oci_archive(tmp_path, monkeypatch):
    monkeypatch.setenv("BUILDX", ENGINE)
    documents = {
        "manifest.json": [{"Config": "c.json", "Layers": ["1/layer.tar"]}],
        "c.json": {
            "config": {"User": "7"},
            "rootfs": {"diff_ids": [f"sha256:{Layer.of(tmp_path / 'layer.tar').digest}"]},
        },
    }
    with tarfile.open(tmp_path / "built.tar", "w") as saved:
        saved.add(tmp_path / "layer.tar", "1/layer.tar")
        for name, document in documents.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content := json.dumps(document).encode())
            saved.addfile(entry, io.BytesIO(content))
    (tmp_path / "Dockerfile").write_text("FROM scratch")
    archive = build(tmp_path / "none", tmp_path, DockerfileOptions(("web:1",)), None, load=False)
    assert {"--load", "--tag=docker.io/library/web:1"} < set((tmp_path / "arguments").read_text().splitlines())
    assert (list(files_of(archive)), configuration_of(archive)["User"]) == (["built"], "7")
    (tmp_path / "Dockerfile").write_text("FROM web:1")
    build(tmp_path / "none", tmp_path, DockerfileOptions(("next:1",)), None, load=False)
    (copy,) = json.loads((tmp_path / "loaded").read_text())[0]["RepoTags"]
    assert f"--build-context=web:1=docker-image://{copy}" in (tmp_path / "arguments").read_text().splitlines()


@pytest.mark.parametrize(
    ("source", "options", "message"),
    [
        (".", {"tags": ()}, "the image needs a name: .* -t NAME:TAG"),
        (".", {"tags": ("Web:1",)}, "-t Web:1 is not a valid image name"),
        (".", {"platform": "linux/amd64,linux/arm64"}, "is not one platform"),
        (".", {}, "has no Dockerfile or Containerfile: build .*image.toml instead"),
        ("image.toml", {"tags": ("Web:1",)}, "-t Web:1 is not a valid image name"),
        ("image.toml", {"target": "a"}, "these options need the directory of a Dockerfile"),
    ],
)
def test_mistakes_are_named_with_their_fix(tmp_path, source, options, message):
    (tmp_path / "image.toml").touch()
    with pytest.raises(CommandError, match=message):
        build(
            tmp_path / "none", tmp_path / source, DockerfileOptions(**{"tags": ("web:1",)} | options), None, load=False
        )


@pytest.mark.parametrize("available", ["a.test/base:1", ""])
def test_buildkit_gets_a_base_that_was_pulled_by_the_clusters_settings(tmp_path, monkeypatch, capsys, available):
    monkeypatch.setenv("DAEMON", "up")
    monkeypatch.setenv("AVAILABLE", available)
    write_archive(tmp_path / "built.tar", "any:1", [Layer.of(tmp_path / "layer.tar")], {})
    (tmp_path / "auth").write_text(login := '{"auths": {"a.test": {"auth": "YTpi"}}}')
    record = ClusterRecord(
        registry_mirror=("a.test=https://m.test/v2/a",), registry_auth=str(tmp_path / "auth"), host_files=False
    )
    write_record(Layout(tmp_path / "data"), record)
    (tmp_path / "Dockerfile").write_text("FROM other.test/base:1\nFROM --platform=$BUILDPLATFORM a.test/base:1")
    build(tmp_path / "data", tmp_path, DockerfileOptions(("web:1",)), None, load=False)
    pulls = (tmp_path / "pulls").read_text().splitlines()
    assert pulls[:2] == ["docker://m.test/a/base:1", f"docker://a.test/base:1 {login}"]
    assert ("context:a.test/base:1=oci-layout" in (tmp_path / "arguments").read_text()) == bool(available)
    assert ("without the cluster's registry settings" in capsys.readouterr().err) != bool(available)


@pytest.mark.parametrize(("url", "location"), [("registry-1.docker.io", "docker.io"), ("http://cache", "cache:80")])
def test_buildah_knows_a_host_by_its_name_in_images(url, location):
    assert location_of(Endpoint(url)) == location


@pytest.mark.parametrize("host", [Endpoint("https://m.test/a"), Endpoint("m.test", more={"capabilities": ["pull"]})])
def test_buildah_skips_a_host_that_it_would_use_differently(host):
    with pytest.raises(CommandError):
        location_of(host)


@pytest.fixture
def build_text(tmp_path, monkeypatch):
    """Builds a Dockerfile with the BuildKit that the variables select, and returns the arguments of its client."""
    write_archive(tmp_path / "built.tar", "any:1", [Layer.of(tmp_path / "layer.tar")], {})

    def run(text, tag="web:1", **variables):
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        (tmp_path / "Dockerfile").write_text(text)
        build(tmp_path / "data", tmp_path, DockerfileOptions((tag,)), None, load=False)
        return (tmp_path / "arguments").read_text().splitlines()

    return run


def test_a_builder_outside_docker_engine_reads_a_local_base_as_a_layout(build_text, tmp_path):
    build_text("FROM scratch", "base:1", DAEMON="up")
    (tmp_path / "docker").write_text("""#!/bin/sh
[ $2 = build ] || { echo 'Driver: docker-container'; echo 'Status: running'; echo 'Buildkit: v0.11'; exit; }
printf '%s\\n' "$@" > "$HERE/arguments"
output=$(grep dest= "$HERE/arguments"); output=${output#*dest=}; tar -xf "$HERE/built.tar" -C "${output%?}"
""")
    arguments = build_text("FROM base:1", DAEMON="")
    (context,) = (each for each in arguments if each.startswith("--build-context=base:1=oci-layout://"))
    directory, _, digest = context.partition("://")[2].partition("@")
    assert json.loads(Path(directory, "index.json").read_text())["manifests"][0]["digest"] == digest
    assert (arguments[:2], arguments[-1]) == (["buildx", "build"], str(tmp_path))


def test_docker_engine_gets_the_layers_of_a_local_base_also_if_inspecting_it_fails(build_text, tmp_path):
    build_text("FROM scratch", "base:1", DAEMON="up")
    (tmp_path / "docker").write_text(f"#!/bin/sh\n[ $1 = image ] && exit 1\n{PROGRAMS['docker']}")
    build_text("FROM base:1", DAEMON="", BUILDX=ENGINE)
    (image,) = json.loads((tmp_path / "loaded").read_text())
    assert [layer.rpartition("/")[0] for layer in image["Layers"]] == ["blobs/sha256"]


def test_a_failure_of_buildkit_fails_the_build(build_text, tmp_path):
    (tmp_path / "built.tar").unlink()
    with pytest.raises(CommandError, match="failed: see BuildKit's message"):
        build_text("FROM scratch", DAEMON="up")


def test_buildkits_output_must_hold_an_image(build_text, tmp_path):
    with tarfile.open(tmp_path / "built.tar", "w") as archive:
        entry = tarfile.TarInfo("manifest.json")
        entry.size = 2
        archive.addfile(entry, io.BytesIO(b"[]"))
    with pytest.raises(CommandError, match="cannot be read: it has no complete image"):
        build_text("FROM scratch", DAEMON="up")


def test_a_local_image_does_not_silently_replace_a_stage_of_its_name(build_text):
    build_text("FROM scratch", "base", DAEMON="up")
    with pytest.raises(CommandError, match="would replace the stage base"):
        build_text("FROM base AS base")


def test_buildkit_gets_podmans_ignore_file_so_that_its_files_stay_out_of_the_image(build_text, tmp_path):
    (tmp_path / ".containerignore").write_text("secret")
    copy = 'for each; do case $each in *dockerfile=*) cp "${each##*=}/Dockerfile.dockerignore" "$HERE/seen"; esac; done'
    (tmp_path / "buildctl").write_text(f"#!/bin/sh\n{copy}\n{PROGRAMS['buildctl']}")
    build_text("FROM scratch", DAEMON="up")
    assert [line for line in (tmp_path / "seen").read_text().splitlines() if line != "#"] == ["secret"]


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("FROM base AS base", "a stage is also named base"),
        ("FROM --platform=linux/s390x base", "stages have different platforms"),
    ],
)
def test_a_base_that_cannot_be_passed_to_buildkit_is_left_to_its_daemon(build_text, tmp_path, capsys, text, reason):
    write_record(
        Layout(tmp_path / "data"), ClusterRecord(registry_mirror=("docker.io=https://m.test",), host_files=False)
    )
    assert "oci-layout" not in " ".join(build_text(text, DAEMON="up"))
    assert reason in capsys.readouterr().err


@pytest.mark.parametrize(
    ("error", "reason"),
    [
        (subprocess.TimeoutExpired("docker", 1), "`docker buildx version` did not respond"),
        (OSError(8, "Exec format error"), "docker cannot be run: Exec format error"),
    ],
)
def test_a_client_that_hangs_or_cannot_start_is_unusable(monkeypatch, error, reason):
    stub(monkeypatch, subprocess, "run", effect=error)
    with pytest.raises(buildkit.Unusable, match=reason):
        buildkit._probe("docker", "buildx", "version")


@pytest.mark.parametrize(
    ("name", "tags"), [("a.test/base:1", [("tag", "id", "a.test/base:1")]), ("a.test/base@sha256:1", [])]
)
def test_buildah_finds_a_mirrors_certificates_and_login_and_the_image_gets_its_own_name(name, tags):
    """containers-certs.d(5): *.crt is a CA, and *.cert a client certificate with the *.key of the same name."""
    seen = {}

    def record(*arguments):
        flags = dict(each.partition("=")[::2] for each in arguments)
        assert "--tls-verify" not in flags
        seen.update(
            {file.name: str(file.readlink()) for file in Path(flags["--cert-dir"]).iterdir() if file.is_symlink()}
        )
        seen.update(json.loads(Path(flags["--authfile"]).read_text())["auths"])
        return "id"

    buildah = Mock(pull=record)
    mirror = Endpoint("https://m.test/v2/a", Tls(cas=(Path("ca"),), clients=((Path("crt"), Path("key")),)), True)
    assert (
        pull(buildah, Mock(of=lambda _: [(mirror, [Mock(username="a", password="b")])]), name, Platform.of_host())
        == "id"
    )
    assert seen == {"0.crt": "ca", "0.cert": "crt", "0.key": "key", "m.test": {"auth": "YTpi"}}
    assert [call.args for call in buildah.run.call_args_list] == tags


@pytest.mark.parametrize(
    ("endpoint", "reason"),
    [
        (Endpoint("https://m.test", more={"capabilities": ["pull"]}), "pull and resolve"),
        (Endpoint("https://m.test/a"), "a path before /v2"),
    ],
)
def test_a_mirror_that_buildah_cannot_use_is_rejected(endpoint, reason):
    with pytest.raises(CommandError, match=reason):
        location_of(endpoint)


@pytest.mark.parametrize(
    ("url", "tls", "flags"),
    [
        ("https://m.test", Tls(), []),
        ("http://m.test", Tls(), ["--tls-verify"]),
        ("localhost:5000", Tls(), ["--tls-verify"]),
        ("m.test", Tls(verifies=False), ["--tls-verify"]),
        ("m.test", Tls(cas=(Path("ca"),)), ["--cert-dir"]),
    ],
)
def test_buildah_skips_verification_only_for_plain_or_insecure_hosts(tmp_path, url, tls, flags):
    assert [flag.partition("=")[0] for flag in _tls_flags(Endpoint(url, tls), tmp_path)] == flags


def test_the_next_login_is_tried_after_a_rejected_one():
    buildah = Mock(pull=Mock(side_effect=[CommandError("denied"), "id"]))
    sources = Mock(of=lambda _: [(Endpoint("a.test"), [Mock(username="a", password="b")])])
    assert pull(buildah, sources, "a.test/base:1", Platform.of_host()) == "id"


@pytest.mark.parametrize("option", ["", "--network=host"])
def test_buildkit_may_use_the_hosts_network_only_if_a_step_asks_for_it(build_text, option):
    arguments = build_text(f"FROM scratch\nRUN {option} true", DAEMON="up")
    assert ("--allow=network.host" in arguments) == bool(option)
