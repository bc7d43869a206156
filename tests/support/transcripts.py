"""Compares text with a reviewed file, and derives the variations of a document that such a file describes.

After an intended change, run the test with KAJITORI_RECORD=1, and review the difference in Git.
"""

import copy
import os

import orjson

REMOVED = object()


def check_transcript(file, lines):
    text = "".join(f"{line}\n" for line in lines)
    if os.environ.get("KAJITORI_RECORD"):
        file.write_text(text)
    assert text == file.read_text(), "if this is intended, record it with KAJITORI_RECORD=1"


def format_json(value):
    return orjson.dumps(value, option=orjson.OPT_SORT_KEYS).decode()


def list_fields(document, path=()):
    """The path and the value of everything below a document."""
    if isinstance(document, dict | list):
        for key, value in document.items() if isinstance(document, dict) else enumerate(document):
            yield (*path, key), value
            yield from list_fields(value, (*path, key))


def replace_field(document, path, value):
    """Returns a description of the change, and the changed copy."""
    parent = changed = copy.deepcopy(document)
    for key in path[:-1]:
        parent = parent[key]
    name = ".".join(map(str, path))
    if value is REMOVED:
        del parent[path[-1]]
        return f"without {name}", changed
    parent[path[-1]] = value
    return f"{name}={format_json(value)}", changed
