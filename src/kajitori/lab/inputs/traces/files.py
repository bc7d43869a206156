"""The text of a trace file, which may be compressed."""

from contextlib import closing
from itertools import islice
from pathlib import Path, PurePosixPath

from kajitori.configuration.section import BadConfiguration
from kajitori.kit.encodings import NotText, decode_text
from kajitori.kit.packed_files import FILE_BYTES_MAX, CannotUnpack, files_of, unpacking

_NAME_ENCODING = "not in UTF-8 or UTF-16: name the encoding, such as `encoding: Shift_JIS`, or save the file as UTF-8"


def read_trace(path: Path, codec: str) -> str:
    """`codec` is empty if the user named no encoding. Raises BadConfiguration."""
    try:
        text = decode_text(_unpack(path), codec)
    except NotText as error:
        fix = f"not in {codec}: correct `encoding`" if codec else _NAME_ENCODING
        raise BadConfiguration(f"{path}:{error.line}: this line is {fix}") from None
    if (at := text.find("\0")) >= 0:
        line, column = text.count("\n", 0, at) + 1, at - text.rfind("\n", 0, at)
        raise BadConfiguration(f"{path}:{line}: character {column} is a NUL: remove it, or export the file as CSV")
    return text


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
