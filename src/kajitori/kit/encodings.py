"""Decodes text files as editors and spreadsheets save them.

The legacy encodings of East Asia cannot be told apart reliably, so they are never guessed: the user must name them.
"""

import codecs
import re
import unicodedata
from contextlib import suppress
from itertools import islice

WESTERN = "cp1252"
_MARKS = {
    codecs.BOM_UTF32_LE: "utf-32",
    codecs.BOM_UTF32_BE: "utf-32",
    codecs.BOM_UTF16_LE: "utf-16",
    codecs.BOM_UTF16_BE: "utf-16",
    codecs.BOM_UTF8: "utf-8-sig",
}
_AS_ON_WINDOWS = {"shift_jis": "cp932", "gb2312": "gb18030", "gbk": "gb18030", "big5": "cp950", "euc_kr": "cp949"}
"""Spreadsheets write these supersets under the better known names."""
_CANDIDATES = ("Shift_JIS", "GBK", "Big5", "EUC-KR", "EUC-JP", "cp1251", WESTERN)
_NOT_ASCII = re.compile(rb"[\x80-\xff]+[@-~]?")
_WESTERN = re.compile(rb"\xa0?(?:[\xc0-\xff\x9a\x9c\x9e]?|[\xdf-\xff]{2})[@-~]?|\xa0?[\x80-\xbf]")
"""One accented letter, two in lowercase, or a symbol. Common double-byte characters look like none of these."""
_DOUBTFUL_WORD = re.compile(r"(?<![A-Za-z\x80-\u07ff])[\x80-\u07ff]+(?![A-Za-z\x80-\u07ff])|[\u0370-\u07ff]+")
"""Characters that take two bytes in UTF-8, unless they are the accented letters of a word."""
_WORDS_MAX = 1000


def codec_of(name: str) -> str:
    """Python's name of an encoding. Raises LookupError."""
    found = codecs.lookup({"windows-31j": "cp932"}.get(name.lower(), name)).name
    "a".encode(found)  # rejects codecs such as base64
    return _AS_ON_WINDOWS.get(found, found)


def detected(data: bytes) -> str:
    """UTF-8, UTF-16, UTF-32 or Windows-1252; empty for any other encoding."""
    marked = [name for mark, name in _MARKS.items() if data.startswith(mark)]
    wide = ["utf-16-le" if data[0] else "utf-16-be"] if b"\0" in data[:2] else []
    if _is_valid(data, unicode := [*marked, *wide, "utf-8"][0]):
        return unicode
    is_western = not marked and all(_WESTERN.fullmatch(run[0]) for run in _NOT_ASCII.finditer(data))
    return WESTERN if is_western and _is_valid(data, WESTERN) else ""


def decoded(data: bytes, codec: str) -> str:
    """Lines end with LF. Without a codec, only ASCII is kept. Raises UnicodeError."""
    text = data.decode(codec) if codec else data.decode("ascii", "replace")
    return text.replace("\r\n", "\n").replace("\r", "\n")


def readings(data: bytes) -> tuple[int, str]:
    """For data in no detected encoding: its first line that is not UTF-8, and what that may say."""
    at = 0
    try:
        data.decode()
    except UnicodeDecodeError as error:
        at = error.start
    start = max(data.rfind(end, 0, at) for end in (b"\n", b"\r", b",", b";", b"\t", b" ")) + 1
    word = re.split(rb"[\r\n,;\t ]", data[start : start + 200])[0]
    texts = [
        f"{word.decode(codec_of(name), 'ignore')[:16]!r} in {name}"
        for name in _CANDIDATES
        if _is_valid(data, codec_of(name))
    ]
    example = f"; it has {', or '.join(texts)}" if texts else ", and may be damaged"
    return len(data[: at + 1].splitlines()), f"the file is not in UTF-8{example}"


def doubtful_words(text: str) -> list[str]:
    """The first words of a text in UTF-8 that may as well be GBK. A few Chinese names can be valid UTF-8 by chance."""
    if text.isascii() or re.search(r"[^\0-\u07ff]", text):
        return []
    return [word[0] for word in islice(_DOUBTFUL_WORD.finditer(text), _WORDS_MAX)]


def is_garbled(word: str) -> bool:
    """Whether it mixes alphabets, or has characters that Unicode has not assigned."""
    alphabets = {unicodedata.name(each).split()[0] for each in word if unicodedata.category(each) in ("Lu", "Ll", "Lo")}
    return len(alphabets) > 1 or "Cn" in map(unicodedata.category, word)


def _is_valid(data: bytes, codec: str) -> bool:
    with suppress(UnicodeError):
        data.decode(codec)
        return True
    return False
