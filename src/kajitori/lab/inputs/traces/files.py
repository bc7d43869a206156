"""The text of a trace file, which may be compressed and in any encoding."""

import bz2
import gzip
import io
import lzma
import re
import tarfile
import zipfile
import zlib
from pathlib import Path, PurePosixPath
from typing import IO, NamedTuple

from kajitori.configuration.section import BadConfiguration
from kajitori.kit.encodings import WESTERN, decoded, detected, doubtful_words, is_garbled, readings

BYTES_MAX = 2**30


class Text(NamedTuple):
    content: str
    undecodable: str = ""
    """If the encoding is unknown: the error for any use of the characters that are not ASCII."""
    note: str = ""


def read_trace(path: Path, codec: str) -> Text:
    """`codec` is empty if the user named no encoding. Raises BadConfiguration."""
    data = _unpacked(path)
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


def _unpacked(path: Path) -> bytes:
    try:
        with path.open("rb") as file:
            data = _bounded(path, file)
        if data.startswith(b"\x1f\x8b"):
            data = _bounded(path, gzip.GzipFile(fileobj=io.BytesIO(data)))
        elif re.match(rb"BZh\d1AY&SY", data):
            data = _bounded(path, bz2.BZ2File(io.BytesIO(data)))
        elif data.startswith(b"\xfd7zXZ\0"):
            data = _bounded(path, lzma.LZMAFile(io.BytesIO(data)))  # noqa: SIM115 - in memory
        elif data.startswith(b"PK\x03\x04"):
            with zipfile.ZipFile(io.BytesIO(data)) as zipped:
                name = _single(path, [each.filename for each in zipped.infolist() if not each.is_dir()])
                data = _bounded(path, zipped.open(name))
        if data[257:263] in (b"ustar\0", b"ustar "):
            with tarfile.open(fileobj=io.BytesIO(data)) as archive:
                name = _single(path, [each.name for each in archive if each.isfile()])
                data = _bounded(path, archive.extractfile(name) or io.BytesIO())
    except (OSError, EOFError, RuntimeError, zlib.error, lzma.LZMAError, zipfile.BadZipFile, tarfile.TarError) as error:
        why = getattr(error, "strerror", None) or f"cannot be unpacked ({error})"
        raise BadConfiguration(f"{path}: {why}: give the path of a complete, readable file") from None
    return data


def _bounded(path: Path, file: IO[bytes] | io.BufferedIOBase) -> bytes:
    content = bytearray()
    while chunk := file.read(2**24):
        content += chunk
        if len(content) > BYTES_MAX:
            raise BadConfiguration(f"{path}: has more than {BYTES_MAX / 2**30:g} GiB of text: use a part of it")
    return bytes(content)


def _single(path: Path, names: list[str]) -> str:
    """macOS adds hidden files to archives."""
    files = [name for name in names if not PurePosixPath(name).name.startswith(".")]
    if len(files) != 1:
        raise BadConfiguration(f"{path}: is not a text file, and holds {len(files)}: unpack it, or export it as CSV")
    return files[0]
