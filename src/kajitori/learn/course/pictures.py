"""The pictures that a lesson's texts name, which are files beside it."""

import re
from base64 import b64encode
from contextlib import suppress

from kajitori.learn.course.lesson import Lesson

PICTURES_MAX, BYTES_MAX = 20, 1 << 20
_TYPES = {"png": "png", "jpg": "jpeg", "jpeg": "jpeg", "gif": "gif", "webp": "webp", "svg": "svg+xml"}
_PICTURE = re.compile(rf"!\[[^\[\]]*\]\((?:\./)?((?:\w[\w.-]*/)*\w[\w.-]*\.(?i:{'|'.join(_TYPES)}))\)")


def read_pictures(lesson: Lesson) -> dict[str, bytes]:
    """Leaves out those that are missing, beyond the bounds or outside the lesson's directory; the page names them."""
    texts = [lesson.summary, *(text for step in lesson.steps for text in step.texts.values())]
    names = dict.fromkeys(name for text in texts for each in text.values() for name in _PICTURE.findall(each))
    directory = lesson.file.parent.resolve()
    pictures = {}
    for name in list(names)[:PICTURES_MAX]:
        with suppress(OSError):
            path = (directory / name).resolve()
            if path.is_relative_to(directory) and path.is_file() and path.stat().st_size <= BYTES_MAX:
                pictures[name] = path.read_bytes()
    return pictures


def encode_pictures(lesson: Lesson) -> dict[str, str]:
    """The pictures as data URLs."""
    return {
        name: f"data:image/{_TYPES[name.rpartition('.')[2].lower()]};base64,{b64encode(content).decode()}"
        for name, content in read_pictures(lesson).items()
    }
