"""Real builds with buildah. The expected images are those of BuildKit; `tools/compare/dockerfiles` has many more."""

import hashlib
import os
import subprocess
import tarfile

import pytest

from kajitori.images.build_command import build
from kajitori.images.buildah.program import Buildah
from kajitori.images.cache import cache_folder
from kajitori.images.options import DockerfileOptions
from kajitori.kit.errors import CommandError
from tools.compare.dockerfiles.contents import File, configuration_of, files_of

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
    pytest.mark.needs("buildah"),
]
SHELL = "FROM scratch AS shell\nCOPY root /\n"


@pytest.fixture
def context(tmp_path, monkeypatch):
    """With this machine's shell in `root`."""
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "My cache"))
    (root := tmp_path / "context" / "root").mkdir(parents=True)
    libraries = [word for word in subprocess.check_output(("ldd", "/bin/sh"), text=True).split() if word[0] == "/"]
    subprocess.run(("cp", "-L", "--parents", "/bin/sh", *libraries, root), check=True)
    return root.parent


def built(context, dockerfile, files=(), tag="web:1", **options):
    for name, text in {"Dockerfile": dockerfile, **dict(files)}.items():
        (context / name).parent.mkdir(exist_ok=True)
        (context / name).write_text(text)
    options = DockerfileOptions((tag,), builder="buildah", **options)
    return build(context / "none", context, options, None, load=False)


def test_a_step_runs_again_exactly_when_what_it_mounts_has_changed(context, capsys):
    dockerfile = f"""FROM scratch AS other\nCOPY b /\n{SHELL}WORKDIR /app
RUN --mount=source=a,target=a --mount=from=other,target=/other read x < a; read y < /other/b; echo $x$y > /out"""
    for a, b, is_cached in (("1", "2", False), ("3", "2", False), ("3", "4", False), ("3", "2", True)):
        files = files_of(built(context, dockerfile, {"a": a, "b": b}))
        assert (files["out"].content, "(cached)" in capsys.readouterr().err) == (f"{a}{b}\n".encode(), is_cached)
    assert "app/a" not in files


def test_mounts_and_volumes_keep_the_files_of_the_image(context, tmp_path):
    built(context, f"{SHELL}COPY a /data/\nVOLUME /data\nONBUILD COPY --link a /triggered", {"a": "a"}, "base")
    archive = built(
        context,
        "FROM base AS base\nVOLUME /bin\nRUN echo > /data/seed; echo > /bin/seed\n"
        f"RUN --mount=target=/data,rw --mount=type=cache,target={tmp_path} echo changed > /data/a",
    )
    assert {"data/a", "data/seed", "bin/seed", "bin/sh", "triggered"} < files_of(archive).keys()
    assert ((context / "a").read_text(), configuration_of(archive)["Volumes"]) == ("a", {"/data": {}, "/bin": {}})


def test_values_and_secrets_reach_a_step_unchanged(context, monkeypatch):
    value = 'it\'s "$x" \\ é\nline\n'
    monkeypatch.setenv("VALUE", value)
    monkeypatch.setenv("TOKEN", f"hidden {value}")
    archive = built(
        context,
        f"""{SHELL}ARG VALUE\nENV QUOTED="it's \\"\\$x\\\\"
RUN --network=none --mount=type=secret,id=TOKEN,env=T <<END
printf %s "$VALUE|$QUOTED|${{T#hidden }}" > /out
while read line; do case $line in Iface*|lo*) ;; *) exit 1 ;; esac; done < /proc/net/route
END""",
        build_args=("VALUE",),
        secrets=("id=TOKEN",),
    )
    assert files_of(archive)["out"].content.decode() == f"{value}|it's \"$x\\|{value}"
    assert b"hidden it" not in archive.read_bytes()


def test_copies_have_the_files_owners_and_modes_of_docker(context):
    archive = built(
        context,
        "FROM scratch AS one\nWORKDIR /app\nCOPY --chown=5 . .\nCOPY --chmod=700 <<END /new/file\n$PATH\nEND\n"
        "FROM one\nCOPY --from=one /optional* /",
        {".dockerignore": "**\n!**/*.go\n**/*_test.go", "cmd/[id].go": "", "cmd/a_test.go": ""},
    )
    files = files_of(archive)
    assert files.pop("new/file")[1:] == ("700", "0:0")
    assert files == {
        "app": File(None, "755", "0:0"),
        "app/cmd": File(None, "755", "5:5"),
        "app/cmd/[id].go": File(b"", "644", "5:5"),
        "new": File(None, "700", "0:0"),
    }


def test_a_file_that_is_copied_onto_a_link_goes_to_its_target_in_the_image(context, tmp_path):
    (outside := tmp_path / "outside").write_text("host")
    (context / "links").mkdir()
    for name, target in {"enabled": "second", "second": "available", "dangling": outside}.items():
        (context / "links" / name).symlink_to(target)
    dockerfile = "FROM scratch\nCOPY links /\nCOPY file /enabled\nADD file dangling"
    files = files_of(built(context, dockerfile, {"file": "new", "links/available": "old"}))
    assert files["available"][0] == files[str(outside)[1:]][0] == b"new" != files["enabled"][0]
    assert outside.read_text() == "host"


def test_a_failed_step_names_its_line(context):
    with pytest.raises(CommandError, match="Dockerfile:4: the build failed"):
        built(context, f"{SHELL}\nRUN exit 3\nCOPY root /")


def test_an_export_with_cached_layers_equals_one_without(context, monkeypatch):
    destinations, run = [], Buildah.run

    def spy(buildah, *arguments):
        destinations.extend([arguments[-1].partition(":")[0]] if arguments[0] == "push" else [])
        return run(buildah, *arguments)

    def blobs(text):
        with tarfile.open(built(context, "FROM scratch\nCOPY root /\nCOPY small /\n", {"small": text})) as tar:
            return {each.name: hashlib.sha256(tar.extractfile(each).read()).hexdigest() for each in tar}

    monkeypatch.setattr(Buildah, "run", spy)
    blobs("one")
    incremental = blobs("two")
    for layer in cache_folder().glob("blobs/sha256/*"):
        layer.unlink()
    assert blobs("two") == incremental
    assert destinations == ["dir", "oci", "dir"]
    assert all(name.endswith(digest) for name, digest in incremental.items() if name.startswith("blobs/"))


def test_the_empty_parents_of_a_mount_point_are_removed_and_later_steps_stay_cached(context, capsys):
    mounts = " ".join(f"--mount=type=cache,target=/{parent}/.cache/pip" for parent in ("new", "old", "used"))
    dockerfile = f"{SHELL}WORKDIR /old\nWORKDIR /\nRUN {mounts} echo > /used/file\nRUN echo > /later"
    for cached in (0, 2):
        names = {name for name in files_of(built(context, dockerfile)) if name.startswith(("new", "old", "used"))}
        assert (names, capsys.readouterr().err.count("(cached)")) == ({"old", "used", "used/file"}, cached)


def test_a_later_stage_sees_the_variable_and_not_the_argument_of_the_same_name(context):
    dockerfile = f"{SHELL}ENV MODE=env\nARG MODE=arg OTHER=arg\nFROM shell\nRUN echo $MODE $OTHER > /out"
    assert files_of(built(context, dockerfile))["out"].content == b"env arg\n"
