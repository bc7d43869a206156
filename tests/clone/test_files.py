"""The forms in which people save a cluster."""

import json

import pytest

from kajitori.clone.build import build_copy
from kajitori.clone.files import read_dump
from kajitori.clone.source import CloneError

NODE, POD = ({"apiVersion": "v1", "kind": kind, "metadata": {"name": "a"}} for kind in ("Node", "Pod"))
LISTS = "".join(f"apiVersion: v1\nitems:\n- {json.dumps(obj)}\nkind: List\n" for obj in (NODE, POD))


@pytest.mark.parametrize(
    "content",
    [
        LISTS.encode(),
        LISTS.replace("\n", "\r\n").encode("utf-16"),
        LISTS.encode("utf-8-sig"),
        f"---\n{json.dumps(NODE)}\n---\n# a comment\n{json.dumps(POD)}\n---\n".encode(),
        "\n".join(json.dumps({"kind": "List", "items": [obj]}, indent=4) for obj in (NODE, POD)).encode(),
    ],
    ids=["appended YAML", "PowerShell", "byte order mark", "documents", "appended JSON"],
)
def test_every_object_of_a_file_is_read(tmp_path, content):
    (tmp_path / "dump").write_bytes(content)
    assert read_dump(tmp_path / "dump").objects == [NODE, POD]


def test_a_directory_with_typed_lists_is_read(tmp_path):
    (tmp_path / "shop").mkdir()
    for path, kind in (("nodes.json", "NodeList"), ("shop/pods.json", "PodList"), ("shop/logs.txt", "Other")):
        (tmp_path / path).write_text(
            json.dumps({"apiVersion": "v1", "kind": kind, "items": [{"metadata": {"name": "a"}}]})
        )
    assert read_dump(tmp_path).objects == [NODE, POD]


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"\x1f\x8b\xff", "incomplete archive"),
        (b"\x1f\xff", "is not text"),
        (b"data: {password: hunter2", "is neither YAML nor JSON"),
        (b"NAME READY\nhunter2 1/1", "has an entry without apiVersion"),
        (b"kind: List\nitems: [{kind: Pod, apiVersion: v1, metadata: hunter2}]", "has an entry without apiVersion"),
        (b"kind: Config\ncontexts: []", "is a kubeconfig"),
    ],
)
def test_another_file_is_rejected_without_showing_its_content(tmp_path, content, message):
    (tmp_path / "dump").write_bytes(content)
    with pytest.raises(CloneError, match=message) as raised:
        read_dump(tmp_path / "dump")
    assert "hunter2" not in str(raised.value)


def test_whatever_a_dump_lacks_or_has_twice_is_reported(tmp_path):
    (tmp_path / "a.YAML").write_text(json.dumps(NODE))
    (tmp_path / "b.json").write_text(json.dumps(NODE | {"spec": {"unschedulable": True}}))
    (tmp_path / "pods.txt").write_text(json.dumps(POD))
    summary = "\n".join(build_copy(read_dump(tmp_path), 0).report.summary())
    for expected in ("(pods.txt)", "the same name (1 Node)", "default size of simulated nodes", "nodes are empty"):
        assert expected in summary


@pytest.mark.parametrize(
    ("document", "message"),
    [
        ({"kind": "List", "metadata": {"continue": "x"}, "items": [NODE]}, "only the first page"),
        (NODE | {"status": {"allocatable": {"cpu": "lots"}}}, r"no valid node \(Node a: .*quantities"),
    ],
)
def test_a_dump_that_would_mislead_is_rejected(tmp_path, document, message):
    (tmp_path / "dump").write_text(json.dumps(document))
    with pytest.raises(CloneError, match=message):
        build_copy(read_dump(tmp_path / "dump"), 0)
