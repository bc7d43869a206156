"""A teacher's lesson files: every mistake is rejected with its place."""

from pathlib import Path

import pytest

from kajitori.configuration.section import BadConfiguration
from kajitori.learn.course.catalogue import built_in, lesson_files, read_lessons, with_built_in
from kajitori.learn.course.expressions import VARIABLES
from kajitori.learn.course.lesson import read_lesson
from tests.support.lessons import lesson_text
from tools.harness.cluster import ROOT

POD = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}}


MISTAKES = {
    "not YAML: line 4: did not find expected key": "---\na:\n  b: c\n d: e\n",
    "must be one YAML mapping": lesson_text() + "---\n" + lesson_text(),
    "may have 256 KiB": lesson_text(summary="x" * 300_000),
    "keep one of them": lesson_text() + "title: again\n",
    "kind: 'Pod': must be Lesson": lesson_text(kind="Pod"),
    "placeholders: 'a b': must be the name of an image": lesson_text(placeholders=["a b"]),
    "step: unknown field": lesson_text() + "step: []\n",
    "name: 'A b': must have": lesson_text(name="A b"),
    "title.fr: unknown field; known fields are en, ja": lesson_text(title={"fr": "x"}),
    "summary: required": lesson_text(summary={}),
    "steps: must have 1 to 30": lesson_text(steps=[]),
    "page: 'x': must be one of": lesson_text(page="x"),
    "requires.nodes: must be 1 or more": lesson_text(requires={"nodes": 0}),
    "minutes: must be from 0 to 600": lesson_text(minutes=601),
    "minutes: a timed lesson needs": lesson_text(timed=True),
    "steps[0].hint: a timed lesson": lesson_text({"hint": "a"}, timed=True, minutes=1),
    "steps[0].files.a/../b: a file name": lesson_text({"files": {"a/../b": ""}}),
    "setup[0]: must be one object without a namespace": lesson_text(
        setup=[POD | {"metadata": {"name": "a", "namespace": "b"}}]
    ),
    "setup[0]: a manifest needs apiVersion": lesson_text(setup=[{"kind": "Pod"}]),
    "pods[0].namespace: omit it": lesson_text(pods=[{"namespace": "kube-system"}]),
    "pods[0].cpu: 'much': must be a quantity": lesson_text(pods=[{"cpu": "much"}]),
    "steps[0].checks: must have 1 to 10": lesson_text({"checks": []}),
    "steps[0].files.../a: a file name": lesson_text({"files": {"../a": ""}}),
    "steps[0].traffic: this is not an HTTP URL": lesson_text({"traffic": "javascript:alert(1)"}),
    "steps[0].scoring.solution: required": lesson_text({"scoring": {"start": "pass"}}),
    "undeclared reference to 'nothing'": lesson_text({"solution": "echo {{ nothing }}"}),
    "steps[0].checks[0]: needs either": lesson_text(check={"input": "1"}),
    "undeclared reference to 'widgets'": lesson_text(check={"expression": "size(widgets) > 0"}),
    "only a check with a `url`": lesson_text(check={"expression": "size(responses) > 0"}),
    "only a check with `access`": lesson_text(check={"expression": "allowed"}),
    "access.verb: required": lesson_text(check={"access": {"serviceAccount": "a"}}),
    "add its `url`": lesson_text(check={"from": "a"}),
    "checks[0].url: 'nowhere'": lesson_text(check={"url": "http://{{ nowhere }}"}),
    "`remembered` needs an earlier step": lesson_text(check={"expression": "remembered == 1"}),
    "steps[0].start: required by a check with `during`": lesson_text({"checks": [{"text": "A", "during": "true"}]}),
    "steps[0].start.advice: required": lesson_text({"start": {"when": "true"}}),
    "start.when: `before` has no value": lesson_text({"start": {"when": "before", "remember": "1", "advice": "A"}}),
    "`before` needs a `start` with `remember`": lesson_text({"observed": "{{ before }}"}),
    "mistakes[0].when: required": lesson_text({"mistakes": [{"commands": "ls", "advice": "A"}]}),
    "mistakes[0].advice: required": lesson_text({"mistakes": [{"commands": "ls", "when": "true"}]}),
    "accept.a: required": lesson_text({"accept": {"a": ""}}),
    "`scripts` needs `requires": lesson_text(check={"expression": "size(scripts) > 0"}),
    "`etcd` needs `requires": lesson_text(check={"expression": "etcd.quorum"}),
}


@pytest.mark.parametrize("message", MISTAKES)
def test_a_mistake_is_rejected_with_the_file_and_the_place(message):
    with pytest.raises(BadConfiguration) as raised:
        read_lesson(Path("mine.yaml"), MISTAKES[message])
    assert str(raised.value).startswith("mine.yaml: ") and message in str(raised.value)


def test_a_text_has_one_language_or_stands_for_all():
    [step] = read_lesson(Path("a.yaml"), lesson_text()).steps
    assert step.texts == {"title": {"": "One"}, "task": {"ja": "課題"}}


def test_a_directory_adds_lessons_and_a_built_in_name_replaces_that_lesson(tmp_path):
    (tmp_path / "1.yaml").write_text(lesson_text(), "utf-8-sig")
    (tmp_path / "2.yml").write_text(lesson_text(name="pods"), "utf-8")
    for name in ("notes.txt", "README.md", "._1.yaml"):
        (tmp_path / name).write_text("not a lesson")
    lessons = with_built_in(read_lessons(lesson_files([tmp_path])))
    assert [each.name for each in lessons] == [*(each.name for each in built_in()), "a"]
    assert lessons[1].title == {"": "A"}


def test_unusable_files_are_rejected_or_reported(tmp_path):
    with pytest.raises(BadConfiguration, match="has no lessons"):
        list(lesson_files([tmp_path]))
    (tmp_path / "a.yaml").write_text(lesson_text(), "shift_jis")
    with pytest.raises(BadConfiguration, match=r"line \d+: the file is not in UTF-8 or UTF-16: save it as UTF-8"):
        read_lessons(lesson_files([tmp_path]))
    problems, valid = [], lesson_text().encode()
    assert len(read_lessons([(Path("1"), valid), (Path("2"), valid), (Path("3"), b"")], problems)) == 1
    assert "1 is also named 'a'" in problems[0] and problems[1].startswith("3: ")


@pytest.mark.parametrize("page", ["guides/writing-lessons.md", "ja/writing-lessons.md"])
def test_the_manual_has_a_valid_example_and_names_every_variable(page):
    manual = (ROOT / "docs" / page).read_text("utf-8")
    assert read_lesson(Path("a.yaml"), manual.split("```yaml\n")[1].partition("```")[0]).name == "jobs"
    assert [name for name in VARIABLES if f"`{name}`" not in manual] == []


def test_built_in_lessons_keep_their_files_in_a_folder_and_others_only_if_they_ask():
    assert all(each.has_folder for each in built_in() if any(step.files for step in each.steps))
    assert not read_lesson(Path("a.yaml"), lesson_text({"files": {"a": ""}})).has_folder
    assert read_lesson(Path("a.yaml"), lesson_text(folder=True)).has_folder
