"""The instructions with which buildah gives the result of Docker's Dockerfile reference. ../test_buildah.py has real
builds."""

import json
import re
import shlex
import subprocess
import tarfile
from unittest.mock import ANY, Mock

import pytest

from kajitori.images.base_sources import BaseSources
from kajitori.images.build_request import build_request
from kajitori.images.buildah import builder
from kajitori.images.buildah.builder import BuildahBuilder
from kajitori.images.cache import open_cache
from kajitori.images.dockerfile.steps import Image
from kajitori.images.local_images import LocalImages
from kajitori.images.node_images import StoredImage
from kajitori.images.oci import write_archive
from kajitori.images.options import DockerfileOptions
from kajitori.images.platforms import Platform
from kajitori.kit.errors import CommandError
from kajitori.kubelet.runtime.registries.model import Registries
from tests.support.doubles import write_files
from tests.support.fake_buildah import FakeBuildah

COPY = "COPY --from=kajitori-files"
RUN = '["x"]'


@pytest.fixture
def buildah(tmp_path, monkeypatch):
    fake = FakeBuildah(write_files(tmp_path / "buildah", {"work/of-a-killed-build": ""}))
    document = Platform.of_host().fields() | {"config": {"Env": ["PATH=/bin"]}}
    fake.images["base"] = fake.images["docker.io/library/base:latest"] = Image("base", document)
    fake.paths |= {"/usr": True, "/usr/a.so": False}
    monkeypatch.setattr(builder, "Buildah", lambda _: fake)
    return fake


@pytest.fixture
def build(tmp_path, buildah, monkeypatch):
    context = write_files(
        tmp_path / "context", {name: name for name in ("a", "b", "dir/c.go", "dir/sub/d.txt", "odd[1]")}
    )
    with tarfile.open(context / "x.tar", "w") as archive:
        archive.add(context / "a", "a")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))

    def run(text, base="base", node=None, **options):
        (context / "Dockerfile").write_text(f"FROM {base}\n{text}")
        buildah.parts.clear()
        request = build_request(context, DockerfileOptions(("web:1",), **options))
        with open_cache() as cache:
            image = BuildahBuilder(buildah.directory).build(
                request, LocalImages(node, cache), BaseSources(Registries())
            )
            image.write_archive(tmp_path / "cache/out", image.names)
        assert not (buildah.directory / "work").exists()
        return buildah.lines

    return run


def staged(buildah):
    return {
        str(path.relative_to(buildah.staged)): path.read_text() for path in buildah.staged.rglob("*") if path.is_file()
    }


def exported(tmp_path):
    """The configuration and the layers."""
    with tarfile.open(tmp_path / "cache/out") as archive:

        def read(descriptor):
            assert descriptor["mediaType"].startswith("application/vnd.oci.image.")
            return archive.extractfile("blobs/" + descriptor["digest"].replace(":", "/")).read()

        manifest = json.loads(read(json.load(archive.extractfile("index.json"))["manifests"][0]))
        assert "annotations" not in manifest
        return json.loads(read(manifest["config"])), list(map(read, manifest["layers"]))


COPIES = {
    "a file gets the destination's name": ("COPY a /x", [f"{COPY} [0/a, /x]"], {"0/a": "a"}),
    "files share a layer": ("COPY a b /x/", [f"{COPY} [0, 1, /x/]"], {"0/a": "a", "1/b": "b"}),
    "the last file wins": ("COPY ? /x", [f"{COPY} [0/a, /x]", f"{COPY} [1/b, /x]"], {"0/a": "a", "1/b": "b"}),
    "a directory gives its content": (
        "COPY --exclude=sub dir /x",
        [f"{COPY} [0/tree, /x]"],
        {"0/tree/c.go": "dir/c.go"},
    ),
    "parents are kept": ("COPY --parents dir/*.go /x", [f"{COPY} [0/tree, /x/]"], {"0/tree/dir/c.go": "dir/c.go"}),
    "parents begin at the dot": (
        "COPY --parents dir/./sub /x",
        [f"{COPY} [0/tree, /x/]"],
        {"0/tree/sub/d.txt": "dir/sub/d.txt"},
    ),
    "a name is no pattern": ("COPY odd* /x", [f"{COPY} [0/file, /x]"], {"0/file": "odd[1]"}),
    "and stays in a directory": ("COPY odd* /usr", [f"{COPY} [0, /usr]"], {"0/odd[1]": "odd[1]"}),
    "a heredoc is a file": ("COPY <<END /x\né\nEND", [f"{COPY} [0/END, /x]"], {"0/END": "é\n"}),
    "ADD copies what is no archive": (
        "ADD a dir/sub /x/",
        [f"{COPY} [0, 1/tree, /x/]"],
        {"0/a": "a", "1/tree/d.txt": "dir/sub/d.txt"},
    ),
    "ADD verifies a download": (
        "ADD --checksum=sha256:1 https://a.test/f /x",
        ["ADD --checksum=sha256:1 [https://a.test/f, /x]"],
        {},
    ),
    "COPY does not unpack": ("COPY x.tar /x", [f"{COPY} [0/x.tar, /x]"], {"0/x.tar": ANY}),
    "unpacked files keep their modes": ("ADD --chmod=700 x.tar /x/", ["ADD [0/archive, /x/]"], {"0/archive": ANY}),
    "but not their owners": (
        "ADD --chown=5 --chmod=700 x.tar /x",
        ["ADD [0/archive, /]", "COPY --from=part1 --chown=5 [/, /x]"],
        {"0/archive": ANY},
    ),
    "a wildcard need not match": (
        "COPY --from=base usr/*.so /none* /plain /x/",
        ["COPY --from=base [/usr/*.so, /plain, /x/]"],
        {},
    ),
    "755 is the usual mode of parents": ("COPY --chmod=755 a /x/y", [f"{COPY} --chmod=755 [0/a, /x/y]"], {"0/a": "a"}),
}


@pytest.mark.parametrize(("text", "lines", "files"), COPIES.values(), ids=COPIES)
def test_copy(build, buildah, text, lines, files):
    assert (build(text), staged(buildah)) == (lines, files)


@pytest.mark.parametrize(
    ("words", "created"),
    [
        ("a /usr/x/y", ["x"]),
        ("a /usr/x/y/", ["x", "y"]),
        ("dir /usr/x/y", ["x", "y"]),
        ("--from=base /usr /usr/x/y", ["x", "y"]),
    ],
)
def test_new_parents_get_the_mode_and_owner_too(build, buildah, words, created):
    found = re.fullmatch(
        rf"{COPY} --chown=5 --chmod=700 \[(\d), /usr\]", build(f"COPY --chown=5 --chmod=700 {words}")[0]
    )
    assert [path.name for path in (buildah.staged / found[1]).rglob("*")] == created


def test_a_symbolic_mode_is_applied_to_the_copy(build, buildah, tmp_path):
    assert "chmod" not in build("COPY --chmod=u=rwX,go= dir /x\nCOPY <<END /y\nEND")[0]
    paths = ("0", "0/tree/sub", "0/tree/c.go", "1/END")
    assert [(buildah.staged / each).stat().st_mode & 0o777 for each in paths] == [0o755, 0o700, 0o600, 0o644]


def test_a_file_is_written_through_a_link(build, buildah):
    buildah.links["/link"] = "/target"
    assert build("COPY a /link\nCOPY b /link", "scratch") == [f"{COPY} [0/a, /link]", f"{COPY} [1/b, /target]"]


def test_ignored_files_never_reach_buildah(build, buildah, tmp_path):
    (tmp_path / "context/.dockerignore").write_text("*\n!a")
    build("COPY . /\nRUN --mount=target=/src x")
    assert staged(buildah) == {"0/tree/a": "a", "1/source/a": "a"}


@pytest.mark.parametrize(
    ("mount", "expected"),
    [
        ("source=a,target=/t", "type=bind,target=/t,ro,source=0/source,z"),
        ("target=/t,rw,Z", "type=bind,target=/t,Z,rw,source=0/source"),
        ("from=base,target=/t", "type=bind,target=/t,ro,from=base,source=/"),
        ("type=cache,from=base,source=usr,target=/t", "type=bind,target=/t,rw,from=base,source=/usr"),
        ("type=cache,target=/t,uid=1,gid=2,ro", r"type=cache,target=/t,uid=1,gid=2,id=kajitori-\w+,ro"),
        ("type=tmpfs,target=/t", "type=tmpfs,target=/t"),
        ("type=tmpfs,target=/t,size=64MiB,ro", "type=tmpfs,target=/t,tmpfs-size=64m,ro"),
        ("type=secret,id=key,mode=0440", "type=secret,target=/run/secrets/key,mode=0440,id=key"),
    ],
)
def test_mounts_have_dockers_defaults_in_buildahs_words(build, mount, expected):
    (line,) = build(f"RUN --mount={mount} {RUN}", secrets=("id=key,env=KEY",))
    assert re.fullmatch(rf"RUN --mount={expected} \[x\]", line)


def test_optional_secrets_and_agents_are_left_out(build):
    assert build(f"RUN --mount=type=ssh,target=/s --mount=type=secret,id=none,required=false {RUN}") == ["RUN [x]"]


def test_a_cache_is_shared_by_id_and_owner(build):
    mounts = ("target=/a", "id=/a,target=/b", "target=/b", "target=/a,uid=1")
    keys = [
        re.search(r"id=\S+", line)[0]
        for line in build("\n".join(f"RUN --mount=type=cache,{each} x" for each in mounts))
    ]
    assert keys[0] == keys[1] and len(set(keys)) == 3


def test_the_cache_key_of_a_step_follows_its_files_and_variables(build, buildah, tmp_path):
    def key(content, value):
        (tmp_path / "context/a").write_text(content)
        build(f"ENV A={value}\nRUN --mount=source=a,target=/a x")
        return buildah.parts[-1].lines[-1]

    assert len({key("1", 1), key("1", 1), key("2", 1), key("1", 2)}) == 3


def test_only_new_mount_points_are_removed(build, buildah):
    build("WORKDIR /app\nRUN --mount=type=tmpfs,target=/usr/x/y --mount=type=tmpfs,target=z x")
    assert buildah.removed == ["/app/z", "/usr/x", "/usr/x/y"]


def test_an_old_buildah_cannot_delete_existing_targets_or_its_storage(build, buildah, tmp_path):
    buildah.version, top = (1, 40), f"/{tmp_path.parts[1]}"
    (line,) = build(
        "RUN " + " ".join(f"--mount=type=tmpfs,target={each}" for each in ("/usr", "/usr/x/y", top, "/usr2")) + " x"
    )
    links = re.findall(r"target=/dev/kajitori-links/(\S+)", line)
    assert [(each.count("/"), str((buildah.staged / "0" / each).readlink())) for each in links] == [
        (0, "/usr"),
        (2, "/usr/x/y"),
        (0, top),
    ]
    assert "target=/usr2 --mount=type=bind,source=0,target=/dev/kajitori-links,z " in line


def test_a_secret_variable_has_the_files_exact_content(build, buildah, tmp_path):
    (file := tmp_path / "key").write_text(value := " a\\ $b\n\nc")
    mounts = "--mount=type=secret,id=key,env=A --mount=type=secret,id=none,env=B"
    build(f'RUN {mounts} printf %s "$A|${{B-unset}}"', secrets=(f"id=key,src={file}",))
    ((line,), options) = buildah.parts[0].lines, buildah.parts[0].options
    (target,) = re.findall(r"type=secret,id=key,target=(/dev/\S+),mode=0444", line)
    done = subprocess.run(
        json.loads(line[line.index("[") :].replace(target, str(file))), capture_output=True, text=True
    )
    assert (done.stdout, done.stderr, options) == (f"{value}|", "", [f"--secret=id=key,type=file,src={file}"])


def test_a_heredoc_with_an_interpreter_is_an_executable(build, buildah):
    assert build("RUN <<END\n#!/bin/awk\nEND") == [
        "RUN --mount=type=bind,source=0/script,target=/dev/pipes/END,z [/bin/sh, -c, /dev/pipes/END]"
    ]
    assert (
        staged(buildah) == {"0/script": "#!/bin/awk\n"}
        and (buildah.staged / "0/script").stat().st_mode & 0o777 == 0o755
    )


def test_only_its_own_step_loses_the_network(build, buildah):
    build("RUN a\nRUN b\nRUN --network=none c\nRUN --mount=from=base,target=/usr,rw d\nRUN e")
    assert [(each.base, len(each.lines), each.options) for each in buildah.parts] == [
        ("base", 2, []),
        ("part1", 1, ["--network=none"]),
        ("part2", 1, []),
        ("part3", 1, []),
    ]


SETTINGS = {
    "only changes are written": (
        f"USER 5\nENV A=1 B=2\nRUN {RUN}\nENV A=3\nRUN {RUN}",
        ["USER 5", "ENV A=1 B=2", "RUN [x]", "ENV A=3", "RUN [x]"],
    ),
    "a RUN saves the directory": (f"WORKDIR /w\nENV A=1\nRUN {RUN}", ["WORKDIR /w", "ENV A=1", "RUN [x]"]),
    "otherwise an empty copy does": (
        f"USER 5\nWORKDIR /w\nUSER $NONE\nRUN {RUN}",
        ["USER 5", "WORKDIR /w", "COPY 0 /", "USER 0", "RUN [x]"],
    ),
    "the root exists": ("WORKDIR /", ["WORKDIR /"]),
    "a stage inherits": (f"FROM base AS one\nUSER 5\nRUN {RUN}\nFROM one\nRUN {RUN}", ["USER 5", "RUN [x]", "RUN [x]"]),
    "a stage is built once": (
        f"RUN {RUN}\nFROM scratch\nCOPY --from=0 a /\nCOPY --from=0 b /",
        ["RUN [x]", "COPY --from=part1 [/a, /]", "COPY --from=part1 [/b, /]"],
    ),
}


@pytest.mark.parametrize(("text", "lines"), SETTINGS.values(), ids=SETTINGS)
def test_settings(build, text, lines):
    assert build(text) == lines


def test_values_are_not_expanded_again_and_cannot_add_lines(build, buildah):
    build("ARG A B\nRUN x", build_args=("A=it's $x", "B=1\nRUN y"))
    plain, argument, variable = map(shlex.split, buildah.parts[0].lines)
    assert (plain, variable) == (["ENV", "A=it's $x"], ["ENV", f"B=${argument[1]}"])
    assert buildah.parts[0].options == [f"--build-arg={argument[1]}=1\nRUN y"]


def test_a_flag_survives_two_rounds_of_unescaping(build, buildah):
    build("ARG A\nCOPY --chown=$A a /", build_args=("A=a 'b",))
    assert shlex.split(shlex.split(buildah.parts[0].lines[0])[2]) == ["--chown=a 'b"]


def test_proxies_need_no_arg_and_buildkits_arguments_are_reported(build, buildah, capsys):
    (buildah.directory / "storage/vfs").mkdir(parents=True)
    build("RUN x", build_args=("HTTP_PROXY=p", "SOURCE_DATE_EPOCH=1", "BUILDKIT_A=1"), no_cache=True)
    assert buildah.parts[0].options == ["--build-arg=HTTP_PROXY=p", "--no-cache"]
    assert re.findall(r"\w+(?= is an ordinary)|vfs", capsys.readouterr().err) == [
        "SOURCE_DATE_EPOCH",
        "BUILDKIT_A",
        "vfs",
    ]


def test_progress_and_failures_show_the_users_lines(build, tmp_path, capsys):
    with pytest.raises(CommandError, match="Dockerfile:5: the build failed"):
        build("RUN a\nCOPY a /x\nUSER 5\nRUN exit 1\nRUN b")
    assert capsys.readouterr().err.replace(f"{tmp_path}/context/Dockerfile:", "").splitlines() == [
        "2: RUN a",
        "(cached)",
        "3: COPY a /x",
        "5: RUN exit 1",
        "it broke \ufffd",
    ]


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        pytest.param("RUN " + "é" * 11000, "longer than", id="long"),
        ("COPY --chown=é a /", "ASCII"),
        ("COPY --parents none /", "none"),
        ("COPY --from=unknown a /", "manifest unknown"),
        ("COPY https://a.test /", "use ADD"),
        ("COPY --chmod=9 a /", "chmod=9"),
        ("ADD --checksum=1 a /", "one URL"),
        ("ENV A=1 B", "NAME=VALUE"),
        ("STOPSIGNAL STOPP", "not a signal"),
        ("SHELL sh", "JSON"),
        ("VOLUME $NONE", "empty"),
        ("HEALTHCHECK CMD", "NONE, or CMD"),
        ("HEALTHCHECK --retries=x CMD a", "such as 3$"),
        ("HEALTHCHECK --timeout=-1s CMD a", "30s"),
        ("ONBUILD FROM a", "trigger"),
        ("ONBUILD ONBUILD RUN a", "trigger"),
        ("EXPOSE 65536", "not a port"),
        ("RUN --network=a x", "network=a"),
        ("RUN []", "needs a command"),
        ("RUN --mount=type=secret x", "needs an id"),
        ("RUN --mount=type=cache,source=a,target=/t x", "`from`"),
        ("RUN --mount=target x", "needs a value"),
    ],
)
def test_a_mistake_names_its_line(build, text, reason):
    with pytest.raises(CommandError, match=f"Dockerfile:2: .*{reason}"):
        build(text)


def test_the_archive_has_our_configuration_and_buildahs_history(build, tmp_path):
    build("USER 5", "scratch", platform="linux/arm/v7")
    document, _ = exported(tmp_path)
    assert document == {
        "os": "linux",
        "architecture": "arm",
        "variant": "v7",
        "created": "now",
        "history": [],
        "rootfs": ANY,
        "config": ANY,
    }
    assert (document["config"]["User"], document["config"]["WorkingDir"]) == ("5", "/")


@pytest.mark.parametrize(("size", "transport"), [(100, "oci"), (200, "dir")])
def test_cached_layers_are_reused_if_little_is_new(build, buildah, tmp_path, size, transport):
    build("RUN a")
    buildah.layers.append(b"x" * size)
    build("RUN b")
    assert (exported(tmp_path)[1], buildah.pushes) == (buildah.layers, ["dir", transport])


@pytest.mark.parametrize("config", [{"Volumes": {"/data": {}}}, {"OnBuild": ["LABEL a=b"]}])
@pytest.mark.parametrize("name", ["own:1", "own@{}"])
def test_a_nodes_image_is_imported_once_and_without_volumes_or_triggers(build, buildah, tmp_path, config, name):
    write_archive(tmp_path / "own", "own:1", [], config | {"User": "5"})
    with tarfile.open(tmp_path / "own") as archive:
        write_files(tmp_path / "content", {each.name: archive.extractfile(each).read().decode() for each in archive})
    digest = json.loads((tmp_path / "content/index.json").read_text())["manifests"][0]["digest"]
    stored = [StoredImage("other", "sha256:2", ""), StoredImage("docker.io/library/own:1", digest, "")]
    node, name = Mock(images=lambda: stored, content_directory=tmp_path / "content"), name.format(digest)
    for _ in range(2):
        build("RUN x", name, node)
        assert buildah.images[buildah.parts[0].base].document["config"] == {"User": "5"}
    assert buildah.pulls == ["dir", "dir"]
    assert exported(tmp_path)[0]["config"].get("Volumes") == config.get("Volumes")


def test_a_base_of_another_platform_is_pulled_again(build):
    with pytest.raises(CommandError, match="cannot be pulled"):
        build("RUN x", platform="linux/s390x")


def test_a_large_copy_is_skipped_until_one_of_its_files_or_settings_changes(build, buildah, tmp_path, monkeypatch):
    monkeypatch.setattr("kajitori.images.buildah.large_copies.LARGE_BYTES_MIN", 40_000)

    def copies(flags="", **options):
        lines = build(f"COPY {flags} dir /deps/\nCOPY a /app/", **options)
        assert lines[-1].endswith("[1, /app/]"), "later steps keep their cache keys"
        return any("/deps/" in line for line in lines)

    assert [copies(), copies()] == [True, False]
    (tmp_path / "context/a").write_text("edited")
    assert not copies()
    (tmp_path / "context/dir/c.go").write_text("dir/C.go")
    assert [copies(), copies(), copies("--chown=5"), copies(no_cache=True)] == [True, False, True, True]
    buildah.images = {name: image for name, image in buildah.images.items() if not name.startswith("part")}
    assert copies()


def test_a_large_copy_is_repeated_when_its_wildcard_matches_another_link(build, tmp_path, monkeypatch):
    monkeypatch.setattr("kajitori.images.buildah.large_copies.LARGE_BYTES_MIN", 1)

    def copies():
        return any("/lib/" in line for line in build("COPY libx.so* /lib/\nRUN true"))

    (tmp_path / "context/libx.so.1").write_text("library")
    assert [copies(), copies()] == [True, False]
    (tmp_path / "context/libx.so").symlink_to("libx.so.1")
    assert [copies(), copies()] == [True, False]
