"""From a Dockerfile to a running pod, the other `image` commands, and pulls from a real registry."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from kajitori.images.oci import Layer, write_archive
from kajitori.images.platforms import Platform
from tests.support.built_images import extract_first_layer
from tests.support.cluster.one_node import IMAGE, busybox_archive
from tests.support.cluster.own_namespace import Space, container, namespace, pod, state_of
from tests.support.cluster.registry import PASSWORD, USER, hosts_file, registry
from tests.support.multi_platform import multi_platform_archive
from tools.harness.cluster import Cluster, eventually

pytestmark = pytest.mark.e2e

DOCKERFILE = f"""\
ARG BASE={IMAGE}
FROM $BASE AS build
ARG WORD
COPY . /source
RUN echo $WORD $(cat /source/*.txt) > /greeting

FROM $BASE
COPY --from=build /greeting /greeting
"""


@pytest.fixture(scope="module")
def space(cluster: Cluster) -> Iterator[Space]:
    cluster.kajitori("image", "load", str(busybox_archive()))
    with namespace(cluster, "images") as space:
        yield space


def test_a_dockerfile_is_built_replaced_saved_and_removed(space: Space, tmp_path, monkeypatch) -> None:
    cluster, name = space.cluster, "docker.io/library/greeter:1"
    monkeypatch.setitem(cluster.environment, "XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setitem(cluster.environment, "KAJITORI_BUILDER", "buildah")
    (source := tmp_path / "source").mkdir()
    for file, text in {"Dockerfile": DOCKERFILE, ".dockerignore": "ignored.txt", "ignored.txt": "no"}.items():
        (source / file).write_text(text)

    def build_and_run(pod_name: str) -> str:
        (source / "name.txt").write_text(pod_name)
        built = cluster.kajitori("image", "build", str(source), "-t", "greeter:1", "--build-arg=WORD=hello", "--load")
        space.apply(pod(pod_name, container(image="greeter:1")))
        space.ready(pod_name)
        assert space.sh(pod_name, "cat /greeting") == f"hello {pod_name}"
        return built.stderr

    def listed() -> list[str]:
        return [each["name"] for each in json.loads(cluster.kajitori("image", "list", "-o", "json").stdout)["images"]]

    assert "old image" not in build_and_run("first")
    assert "these pods still run the old image: images/first;" in build_and_run("second")
    cluster.kajitori("image", "save", "greeter:1", "-o", str(tmp_path / "saved.tar"))
    rejected = cluster.kajitori("image", "remove", "greeter:1", check=False)
    assert "is used by images/first, images/second" in rejected.stderr
    assert name in listed()
    assert "sandbox" in cluster.kajitori("image", "remove", "--force", "kajitori/pause:1", check=False).stderr
    space.delete("pods", "first", "second")
    cluster.kajitori("image", "remove", "greeter:1")
    assert name not in listed()
    cluster.run("sh", "-c", f"xz -0 < {tmp_path}/saved.tar | kajitori image load -")
    assert name in listed()


def test_a_saved_multi_platform_image_loads_and_is_found_by_its_digest(space: Space, tmp_path) -> None:
    layer = extract_first_layer(busybox_archive(), tmp_path / "layer.tar").read_bytes()
    own, name = Platform.of_host().architecture, "example.org/pinned:1"
    digest = multi_platform_archive(tmp_path / "image.tar", name, layer, ["386", "arm", own], [own])
    space.cluster.kajitori("image", "load", str(tmp_path / "image.tar"))
    space.apply(
        pod("pinned", container(image=f"{name}@{digest}", imagePullPolicy="Never")),
        pod("mismatch", container(image=f"{name}@sha256:{'0' * 64}", imagePullPolicy="Never")),
    )
    space.ready("pinned")
    eventually(lambda: "ErrImageNeverPull" in str(state_of(space.get("pod", "mismatch"))), "the rejected digest")


def test_images_are_pulled_with_tls_with_a_password_and_from_a_mirror(space: Space, tmp_path, monkeypatch) -> None:
    buildah = ("buildah", f"--root={tmp_path}/storage", f"--runroot={tmp_path}/run", "--storage-driver=vfs")

    def pulling(name: str, image: str, **spec: object) -> dict:
        return pod(name, container(image=image, imagePullPolicy="Always"), **spec)

    def failure(name: str) -> str:
        def waiting() -> str:
            found = state_of(space.get("pod", name)).get("state", {}).get("waiting", {})
            return found.get("reason") in ("ErrImagePull", "ImagePullBackOff") and found["message"]

        return eventually(waiting, f"a failed pull of {name}")

    # After a pull, the node verifies every name of that image ID, so other tests could not use their loaded image.
    layer = extract_first_layer(busybox_archive(), tmp_path / "layer.tar")
    archive = tmp_path / "pulled.tar"
    write_archive(archive, "pulled:1", [Layer.of(layer)], {"Cmd": ["/bin/sh"], "Env": ["PATH=/bin", "PULLED=1"]})
    with registry(tmp_path, private=True) as private, registry(tmp_path, private=False) as mirror:
        found = subprocess.check_output((*buildah, "pull", "-q", f"oci-archive:{archive}"), text=True)
        target = f"docker://{mirror}/tools/shell:1"
        subprocess.run((*buildah, "push", "-q", "--tls-verify=false", found.strip(), target), check=True)
        login = (f"--docker-server={private}", f"--docker-username={USER}", f"--docker-password={PASSWORD}")
        space.kubectl("create", "secret", "docker-registry", "login", *login)
        ca = tmp_path / "ca.crt"
        with hosts_file(private, private, ca), hosts_file("registry.example", mirror, ca):
            space.apply(
                pulling("anonymous", f"{private}/tools/shell:1"),
                pulling("with-password", f"{private}/tools/shell:1", imagePullSecrets=[{"name": "login"}]),
                pulling("mirrored", "registry.example/tools/shell:1"),
            )
            space.ready("with-password")
            space.ready("mirrored")
            assert "authoriz" in failure("anonymous").lower()
            space.delete("pods", "anonymous")
            monkeypatch.setitem(space.cluster.environment, "XDG_CACHE_HOME", str(tmp_path / "cache"))
            (tmp_path / "Dockerfile").write_text("FROM registry.example/tools/shell:2\nENV A=1")
            subprocess.run((*buildah, "push", "-q", "--tls-verify=false", found.strip(), f"{target[:-1]}2"), check=True)
            built = space.cluster.kajitori("image", "build", str(tmp_path), "-t", "a:1", "--builder=buildah")
            assert f"pulling registry.example/tools/shell:2 from https://{mirror}" in built.stderr


def test_loading_an_image_again_repairs_it(space: Space, tmp_path, monkeypatch) -> None:
    monkeypatch.setitem(space.cluster.environment, "XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setitem(space.cluster.environment, "KAJITORI_BUILDER", "buildah")
    (tmp_path / "repaired.txt").write_text("intact")
    (spec := tmp_path / "image.toml").write_text('name = "repaired:1"\n[files]\n"repaired.txt" = "/repaired.txt"\n')

    def load() -> str:
        return space.cluster.kajitori("image", "build", str(spec), "--load").stderr

    def unpacked() -> dict[Path, str]:
        """containerd removes snapshots in the background, so any of them may vanish during the search."""
        found = {}
        for snapshots in space.cluster.data_dir.glob("nodes/*/containerd/data/*/snapshots"):
            for snapshot in snapshots.iterdir():
                for file in (snapshot / "repaired.txt", snapshot / "fs/repaired.txt"):
                    with suppress(FileNotFoundError):
                        found[file] = file.read_text()
        return found

    assert "damaged" not in load() + load()
    # A removed image leaves the layer with a child that no longer exists.
    (tmp_path / "Dockerfile").write_text("FROM repaired:1\nCOPY image.toml /")
    space.cluster.kajitori("image", "build", str(tmp_path), "-t", "derived:1", "--load")
    space.cluster.kajitori("image", "remove", "derived:1")
    next(iter(unpacked())).write_text("")
    assert "'/repaired.txt' is damaged" in load()
    eventually(lambda: set(unpacked().values()) == {"intact"}, "the repaired file", 30)
    assert "docker.io/library/repaired:1" in space.cluster.kajitori("image", "prune", "--dry-run").stdout.split()
