"""A teacher's lesson files: every mistake is rejected with its place."""

from pathlib import Path

import pytest
import yaml

from kajitori.configuration.section import BadConfiguration
from kajitori.course.catalogue import built_in, lesson_files, read_lessons, with_built_in
from kajitori.course.expressions import VARIABLES
from kajitori.course.lesson import read_lesson
from tools.harness.cluster import ROOT

CHECK = {"text": "A pod", "expression": "size(pods) > 0"}
STEP = {"title": "One", "task": {"ja": "課題"}, "checks": [CHECK]}
LESSON = {"apiVersion": "course.kajitori.io/v1", "kind": "Lesson", "name": "a", "title": "A", "summary": "B"}
POD = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}}


def text(step=None, check=None, **fields):
    steps = [STEP | {"checks": [CHECK | (check or {})]} | (step or {})]
    return yaml.safe_dump(LESSON | {"steps": steps} | fields, allow_unicode=True)


MISTAKES = {
    "not YAML": "a: [",
    "must be one YAML mapping": text() + "---\n" + text(),
    "may have 256 KiB": text(summary="x" * 300_000),
    "keep one of them": text() + "title: again\n",
    "kind: 'Pod': must be Lesson": text(kind="Pod"),
    "step: unknown field": text() + "step: []\n",
    "name: 'A b': must have": text(name="A b"),
    "title.fr: unknown field; known fields are en, ja": text(title={"fr": "x"}),
    "summary: required": text(summary={}),
    "steps: must have 1 to 30": text(steps=[]),
    "page: 'x': must be one of": text(page="x"),
    "requires.nodes: must be 1 or more": text(requires={"nodes": 0}),
    "setup[0]: must be one object without a namespace": text(
        setup=[POD | {"metadata": {"name": "a", "namespace": "b"}}]
    ),
    "setup[0]: a manifest needs apiVersion": text(setup=[{"kind": "Pod"}]),
    "pods[0].namespace: omit it": text(pods=[{"namespace": "kube-system"}]),
    "pods[0].cpu: 'much': must be a quantity": text(pods=[{"cpu": "much"}]),
    "steps[0].checks: must have 1 to 10": text({"checks": []}),
    "steps[0].files.../a: a file name": text({"files": {"../a": ""}}),
    "steps[0].traffic: this is not an HTTP URL": text({"traffic": "javascript:alert(1)"}),
    "steps[0].scoring.solution: required": text({"scoring": {"start": "pass"}}),
    "undeclared reference to 'nothing'": text({"solution": "echo {{ nothing }}"}),
    "steps[0].checks[0]: needs either": text(check={"input": "1"}),
    "undeclared reference to 'secrets'": text(check={"expression": "size(secrets) > 0"}),
    "only a check with a `url`": text(check={"expression": "size(responses) > 0"}),
    "`remembered` needs an earlier step": text(check={"expression": "remembered == 1"}),
    "`etcd` needs `requires": text(check={"expression": "etcd.quorum"}),
}


@pytest.mark.parametrize("message", MISTAKES)
def test_a_mistake_is_rejected_with_the_file_and_the_place(message):
    with pytest.raises(BadConfiguration) as raised:
        read_lesson(Path("mine.yaml"), MISTAKES[message])
    assert str(raised.value).startswith("mine.yaml: ") and message in str(raised.value)


def test_a_text_has_one_language_or_stands_for_all():
    [step] = read_lesson(Path("a.yaml"), text()).steps
    assert step.texts == {"title": {"": "One"}, "task": {"ja": "課題"}}


def test_a_directory_adds_lessons_and_a_built_in_name_replaces_that_lesson(tmp_path):
    (tmp_path / "1.yaml").write_text(text(), "utf-8-sig")
    (tmp_path / "2.yml").write_text(text(name="pods"), "utf-8")
    (tmp_path / "notes.txt").write_text("not a lesson")
    lessons = with_built_in(read_lessons(lesson_files([tmp_path])))
    assert [each.name for each in lessons] == [*(each.name for each in built_in()), "a"]
    assert lessons[1].title == {"": "A"}


def test_unusable_files_are_rejected_or_reported(tmp_path):
    with pytest.raises(BadConfiguration, match="has no lessons"):
        list(lesson_files([tmp_path]))
    (tmp_path / "a.yaml").write_text(text(), "shift_jis")
    with pytest.raises(BadConfiguration, match="is not UTF-8"):
        list(lesson_files([tmp_path]))
    problems = []
    assert len(read_lessons([(Path("1"), text()), (Path("2"), text()), (Path("3"), "")], problems)) == 1
    assert "1 is also named 'a'" in problems[0] and problems[1].startswith("3: ")


@pytest.mark.parametrize("page", ["writing-lessons.md", "ja/writing-lessons.md"])
def test_the_manual_has_a_valid_example_and_names_every_variable(page):
    manual = (ROOT / "docs" / page).read_text("utf-8")
    assert read_lesson(Path(page), manual.split("```yaml\n")[1].partition("```")[0]).name == "jobs"
    assert [name for name in VARIABLES if f"`{name}`" not in manual] == []
