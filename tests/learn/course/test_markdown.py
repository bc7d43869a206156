"""Lessons in Markdown, also as editors save them."""

from dataclasses import replace
from pathlib import Path

import pytest

from kajitori.configuration.section import BadConfiguration
from kajitori.learn.course.catalogue import read_lessons
from kajitori.learn.course.lesson import read_lesson
from tools.harness.cluster import ROOT

LESSON = """\
# 題名

概要

## One

Text

### Task

Do it.

### Checks

```yaml
- text: A pod
  expression: size(pods) > 0
```
"""
"""It has 18 lines."""
MISTAKES = {
    "line 1: begin the lesson with its title": "Words\n" + LESSON,
    "line 1: the front matter does not end": "---\n" + LESSON,
    "line 1: write a summary": LESSON.replace("概要", ""),
    "line 1: the lesson has no step": "# A\nB",
    "line 3: page: 'x': must be one of": "---\nname: b\npage: x\n---\n" + LESSON,
    "line 4: title: is given twice": "---\ntitle: b\n---\n" + LESSON,
    "line 5: the step needs a part `### Checks`": LESSON.partition("### Checks")[0],
    "line 15: the code block does not end": LESSON.removesuffix("```\n"),
    "not YAML: line 17: found a tab character": LESSON.replace("  expression", "\texpression"),
    'line 17: key "text" already set': LESSON.replace("expression", "text"),
    "line 18: steps[0].checks[1]: 'nothing'": LESSON.replace("> 0", "> 0\n- {text: B, expression: nothing}"),
    "line 19: after the title, `##` begins a step": LESSON + "#### Deeper",
    "line 19: 'Tip': the heading of a step's part must be Task": LESSON + "### Tip",
    "line 19: steps[0].task: is given twice": LESSON + "### 課題\nAgain",
    "line 19: 'Solution': must have one fenced code block": LESSON + "### Solution\nkubectl get pods",
    "line 19: steps[0].files.../a: a file name": LESSON + "### File ../a\n```\n```",
    "line 22: steps[0].trafic: unknown field": LESSON + "### Settings\n```\nload: web\ntrafic: web\n```",
}


@pytest.mark.parametrize("message", MISTAKES)
def test_a_mistake_is_rejected_with_its_line(message):
    with pytest.raises(BadConfiguration) as raised:
        read_lesson(Path("mine.md"), MISTAKES[message])
    assert str(raised.value).startswith(f"mine.md: {message}")


def test_the_name_is_that_of_the_file_unless_the_front_matter_has_one():
    assert read_lesson(Path("a/mine.md"), LESSON).name == "mine"
    assert read_lesson(Path("第1回.md"), "---\nname: first\n---\n" + LESSON).name == "first"
    with pytest.raises(BadConfiguration, match=r"name: '第1回': .* `name: my-lesson`"):
        read_lesson(Path("第1回.md"), LESSON)


def test_every_part_becomes_its_field_and_code_is_not_searched_for_headings():
    parts = {
        "ヒント": "~~~\n## no step\n~~~",
        "Outcome ###": "Good.\n\n---",
        "File `a.yaml`": "```yaml\n# a comment\n---\na: b\n```",
        "solution": "```sh\nkubectl apply -f a.yaml\n```",
        "Settings": "```\ntraffic: http://web/\n```",
    }
    text = LESSON + "".join(f"### {heading}\n{body}\n" for heading, body in parts.items())
    [step] = read_lesson(Path("a.md"), text).steps
    texts = {
        "title": "One",
        "explanation": "Text",
        "task": "Do it.",
        "hint": "```\n## no step\n```",
        "outcome": "Good.",
    }
    assert step.texts == {name: {"": each} for name, each in texts.items()}
    assert step.files == {"a.yaml": "# a comment\n---\na: b\n"}
    assert (step.solution.source, step.traffic) == ("kubectl apply -f a.yaml", "http://web/")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le"])
@pytest.mark.parametrize("newline", ["\r\n", "\r"])
def test_the_encoding_and_the_line_endings_do_not_matter(encoding, newline):
    text = f"---\nname: a\n---\n{LESSON}### File a\n```\nb\n```\n"
    [lesson] = read_lessons([(Path("A.MD"), text.replace("\n", newline).encode(encoding))])
    assert replace(lesson, file=Path("a.md")) == read_lesson(Path("a.md"), text)


@pytest.mark.parametrize("page", ["guides/writing-lessons.md", "ja/writing-lessons.md"])
def test_the_manual_has_a_valid_example(page):
    manual = (ROOT / "docs" / page).read_text("utf-8")
    [step] = read_lesson(Path("jobs.md"), manual.split("````markdown\n")[1].partition("````")[0]).steps
    assert step.solution.source == "kubectl create job report --image=report:1"
