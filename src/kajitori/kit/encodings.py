"""Turns the files that users write into text. As for kubectl, they are in UTF-8 or UTF-16."""

import codecs
import json
from pathlib import Path
from typing import IO

from kajitori.kit.translations import Message

FILE_BYTES_MAX = 64 << 20
_AS_ON_WINDOWS = {"shift_jis": "cp932", "gb2312": "gb18030", "gbk": "gb18030", "big5": "cp950", "euc_kr": "cp949"}
"""Spreadsheets write these supersets under the better known names."""


class NotText(ValueError):
    """The message follows the name of a file, and has the fix. `line` is 0 if the file is too large."""

    def __init__(self, message: str, line: int = 0) -> None:
        super().__init__(message)
        self.line = line


def decode_text(data: bytes, codec: str = "") -> str:
    """Return the text without a byte order mark, and with lines that end with LF. Raises NotText."""
    try:
        text = data.decode(codec or json.detect_encoding(data))
    except UnicodeDecodeError as error:
        before = error.object[: error.start].decode(codec or error.encoding, "ignore")
        line = _unify_line_ends(before).count("\n") + 1
        problem = Message(t"line {line}: the file is not in UTF-8 or UTF-16: save it as UTF-8")
        raise NotText(problem, line) from None
    return clean_text(text)


def clean_text(text: str) -> str:
    """The same for a file that another program has decoded, as kubectl does for a ConfigMap."""
    return _unify_line_ends(text.removeprefix("\ufeff"))


def read_bytes(file: IO[bytes]) -> bytes:
    """Read a file that may have no end. Raises NotText and OSError."""
    data = bytearray()
    while piece := file.read(1 << 20):
        data += piece
        if len(data) > FILE_BYTES_MAX:
            raise NotText(f"the file is larger than {FILE_BYTES_MAX >> 20} MiB: split it")
    return bytes(data)


def read_text(path: Path) -> str:
    """Raises NotText and OSError."""
    with path.open("rb") as file:
        return decode_text(read_bytes(file))


def codec_of(name: str) -> str:
    """Python's name of an encoding. Raises LookupError."""
    found = codecs.lookup({"windows-31j": "cp932"}.get(name.lower(), name)).name
    "a".encode(found)  # rejects codecs such as base64
    return _AS_ON_WINDOWS.get(found, found)


def _unify_line_ends(text: str) -> str:
    return text.replace("\r\n", "\n").replace("\r", "\n")
