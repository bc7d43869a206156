"""Every command reads a user's file in the same encodings, and within the same limits."""

import json

import pytest

from kajitori import lab
from kajitori.api.manifests import objects_in
from kajitori.api.yaml_documents import DEPTH_MAX, YamlError, load_yaml, load_yaml_body
from kajitori.app.commands import why_manifests
from kajitori.cli.options import config_file
from kajitori.client.kubeconfig_editing import read_document
from kajitori.clone.files import read_dump
from kajitori.clone.source import CloneError
from kajitori.configuration.section import BadConfiguration, Section
from kajitori.images import spec
from kajitori.kit import encodings
from kajitori.kit.errors import CommandError
from kajitori.lab.inputs.objects import read_manifests

REJECTIONS = (BadConfiguration, CloneError, CommandError, ValueError, YamlError)
MANIFEST = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\nvalue: 舵\n"
OF_MANIFESTS = {
    "why -f": lambda path: why_manifests._read(path)[0].obj,
    "--from": lambda path: read_dump(path).objects[0],
    "cluster.apply": lambda path: [*objects_in(path)].pop(),
    "lab": lambda path: [*read_manifests(path)].pop().obj,
}
READERS = {
    **{name: (MANIFEST, read) for name, read in OF_MANIFESTS.items()},
    "up --config": ("a: 1\nb: 2\nc: 3\nvalue: 舵\n", config_file._document),
    "kubeconfig": ("kind: Config\nb: 2\nc: 3\nvalue: 舵\n", read_document),
    "component": (MANIFEST, lambda path: Section.read(path).fields),
    "image.toml": ('a = 1\nb = 2\nc = 3\nvalue = "舵"\n', spec._load),
}


@pytest.fixture
def path(tmp_path):
    return tmp_path / "file.yaml"


@pytest.mark.parametrize("reader", READERS)
def test_utf_8_and_utf_16_are_read_with_and_without_a_mark(path, reader):
    text, read = READERS[reader]
    for codec in ("utf-8", "utf-16-le", "utf-16-be"):
        for mark in ("", "\ufeff"):
            path.write_bytes((mark + text.replace("\n", "\r\n")).encode(codec))
            assert read(path)["value"] == "舵", codec


@pytest.mark.parametrize("reader", READERS)
def test_another_encoding_is_rejected_with_its_line(path, reader):
    text, read = READERS[reader]
    path.write_bytes(text.encode("cp932"))
    with pytest.raises(REJECTIONS, match=r"file\.yaml.*(line 4.*save it as UTF-8|UTF-16 \(line 4\))"):
        read(path)


@pytest.mark.parametrize("reader", [each for each in READERS if each != "--from"])
def test_a_huge_file_is_rejected(path, reader, monkeypatch):
    monkeypatch.setattr(encodings, "FILE_BYTES_MAX", 1 << 20)
    text, read = READERS[reader]
    path.write_text(text + "#" * (1 << 20), "utf-8")
    with pytest.raises(REJECTIONS, match="larger than 1 MiB"):
        read(path)


@pytest.mark.parametrize("reader", READERS)
def test_a_deep_file_is_rejected(path, reader):
    text, read = READERS[reader]
    path.write_text(text + ("deep = " if "toml" in reader else "deep: ") + "[" * 900 + "]" * 900, "utf-8")
    with pytest.raises(REJECTIONS, match=r"exceeded max depth of (128|254)|nested too deeply"):
        read(path)


def test_a_later_document_of_an_experiment_is_not_built(path):
    path.write_text("nodes: [{}]\n...\n---\n" + "[" * 900 + "]" * 900)
    with pytest.raises(BadConfiguration, match=r"file\.yaml:4: this is a second YAML document"):
        lab.load(path)


def nested(depth, inner="1"):
    return '{"a": ' * depth + inner + "}" * depth


@pytest.mark.parametrize(
    "write",
    [nested, lambda depth: " " + nested(depth), lambda depth: f"- &x {nested(64)}\n- {nested(depth - 65, '*x')}"],
    ids=["JSON", "YAML", "alias"],
)
def test_the_depth_is_the_same_however_it_is_reached_and_a_request_may_be_deeper(write):
    assert json.dumps(load_yaml(write(DEPTH_MAX))).count("a") >= DEPTH_MAX - 1
    with pytest.raises(YamlError, match="exceeded max depth"):
        load_yaml(write(DEPTH_MAX + 1))
    assert load_yaml_body(write(DEPTH_MAX + 1).encode())


@pytest.mark.parametrize("reader", OF_MANIFESTS)
def test_the_aliases_of_all_documents_of_a_file_count_together(path, reader):
    document = MANIFEST + f"a: &a {'x' * 100_000}\nb: [{', '.join(['*a'] * 20)}]\n"
    path.write_text(document, "utf-8")
    assert len(OF_MANIFESTS[reader](path)["b"]) == 20
    path.write_text(f"{document}---\n{document}", "utf-8")
    with pytest.raises(REJECTIONS, match="excessive aliasing"):
        OF_MANIFESTS[reader](path)
