"""The text of a trace file, which may be compressed and in any encoding."""

import re
from contextlib import closing
from itertools import islice
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from kajitori.configuration.section import BadConfiguration
from kajitori.kit.encodings import WESTERN, decoded, detected, doubtful_words, is_garbled, readings
from kajitori.kit.packed_files import FILE_BYTES_MAX, CannotUnpack, files_of, unpacking


class Text(NamedTuple):
    content: str
    undecodable: str = ""
    """If the encoding is unknown: the error for any use of the characters that are not ASCII."""
    note: str = ""


def read_trace(path: Path, codec: str) -> Text:
    """`codec` is empty if the user named no encoding. Raises BadConfiguration."""
    data = _unpack(path)
    found = detected(data)
    if codec and found.startswith("utf") and not codec.startswith("utf"):
        is_marked = found != "utf-8"
        if is_marked or re.search(rb"[\xe0-\xf4]", data):  # three-byte characters are not valid UTF-8 by chance
            raise BadConfiguration(f"{path}:1: the file is in {found.removesuffix('-sig').upper()}: remove `encoding`")
    try:
        content = decoded(data, codec or found)
    except UnicodeError as error:
        line = len(data[: getattr(error, "start", 0) + 1].splitlines())
        raise BadConfiguration(f"{path}:{line}: this line is not in {codec}: correct `encoding`") from None
    if (at := content.find("\0")) >= 0:
        line, column = content.count("\n", 0, at) + 1, at - content.rfind("\n", 0, at)
        raise BadConfiguration(f"{path}:{line}: character {column} is a NUL: remove it, or export the file as CSV")
    if not codec and found == "utf-8" and (words := doubtful_words(content)):
        word = max(words, key=is_garbled)
        both = f"{word!r} in UTF-8, or {word.encode().decode('gb18030')!r} in GBK"
        if not is_garbled(word):
            return Text(content, note=f"read as UTF-8; it has {both}: set `encoding` to choose")
        line = content.count("\n", 0, content.find(word)) + 1
        return Text(
            decoded(data, ""), f"{path}:{line}: the file has {both}: name its encoding, such as `encoding: GBK`"
        )
    if codec or found.startswith("utf"):
        return Text(content)
    if found == WESTERN:
        return Text(content, note="read as Windows-1252: set `encoding` if it is another")
    line, why = readings(data)
    return Text(content, f"{path}:{line}: {why}: name its encoding, such as `encoding: Shift_JIS`, or save it as UTF-8")


def _unpack(path: Path) -> bytes:
    """Return the content of a file, or of the only file in an archive."""
    if path.is_dir():
        raise BadConfiguration(f"{path}: is a directory: give the path of a file")
    try:
        with unpacking(path), closing(files_of(path)) as files:
            # macOS adds hidden files to archives.
            visible = (file for file in files if not PurePosixPath(file.name).name.startswith("."))
            contents = [file.read() for file in islice(visible, 1)]
            count = len(contents) + sum(1 for _ in visible)
    except CannotUnpack as error:
        raise BadConfiguration(str(error)) from None
    if count != 1:
        raise BadConfiguration(f"{path}: is not a text file, and holds {count}: unpack it, or export it as CSV")
    if contents[0] is None:
        raise BadConfiguration(f"{path}: has more than {FILE_BYTES_MAX >> 30} GiB of text: use a part of it")
    return contents[0]
