"""A minimal lesson file, with changes."""

import yaml

CHECK = {"text": "A pod", "expression": "size(pods) > 0"}
STEP = {"title": "One", "task": {"ja": "課題"}, "checks": [CHECK]}
LESSON = {"apiVersion": "course.kajitori.io/v1", "kind": "Lesson", "name": "a", "title": "A", "summary": "B"}


def lesson_text(step=None, check=None, **fields):
    steps = [STEP | {"checks": [CHECK | (check or {})]} | (step or {})]
    return yaml.safe_dump(LESSON | {"steps": steps} | fields, allow_unicode=True)
