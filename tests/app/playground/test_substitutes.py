"""The substitute for orjson against the original. That for RE2 needs a browser; see the dashboard's tests."""

import math
import re
from dataclasses import dataclass

import orjson
import pytest
from hypothesis import given
from hypothesis import strategies as st

from kajitori.app.playground import contents
from kajitori.app.playground.substitutes import absent
from kajitori.app.playground.substitutes import orjson as substitute

SCALARS = st.none() | st.booleans() | st.integers(-(2**63), 2**64 - 1) | st.text() | st.sampled_from([0.5, -1e3])
DOCUMENTS = st.recursive(SCALARS, lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner), max_leaves=12)
OPTIONS = [None, orjson.OPT_SORT_KEYS, orjson.OPT_INDENT_2 | orjson.OPT_APPEND_NEWLINE]


@dataclass
class Point:
    x: int
    _hidden: int = 0


def outcome(function, *arguments):
    try:
        return repr(function(*arguments))
    except orjson.JSONDecodeError, substitute.JSONDecodeError, orjson.JSONEncodeError:
        return "rejected"


@pytest.mark.unsampled
@given(DOCUMENTS, st.sampled_from(OPTIONS))
def test_documents_have_the_same_bytes(document, option):
    text = orjson.dumps(document, option=option)
    assert substitute.dumps(document, option=option) == text
    assert substitute.loads(text) == document


@pytest.mark.parametrize("value", [[math.nan, {"a": math.inf}], "\ud800", {1}, b"a", (1, 2), Point(1)], ids=ascii)
def test_odd_values_are_written_alike(value):
    assert outcome(substitute.dumps, value) == outcome(orjson.dumps, value)


@pytest.mark.parametrize(
    "text",
    [
        *(b"", b"NaN", b"-Infinity", b"1e999", b"01", b"1.0", b"[1,]", b"{} x", b'{"a":1,"a":2}', b"\xef\xbb\xbf{}"),
        *(b'"\\ud800"', b'"\\ud83d\\ude00"', b'"\\\\ud800"', b'"\xff"', b'"\n"', "{}".encode("utf-16"), '"é"'),
        *(b"%d" % number for number in (2**64 - 1, 2**64, -(2**63), -(2**63) - 1, 10**400)),
        *(b"[" * 1025 + b"]" * 1025, b"[" + b"[]," * 2000 + b"1]", b'"' + b"[" * 2000 + b'"', memoryview(b"[1]")),
    ],
    ids=lambda text: ascii(text if isinstance(text, str) else bytes(text))[:30],
)
def test_odd_texts_are_read_alike(text):
    assert outcome(substitute.loads, text) == outcome(orjson.loads, text)


def test_the_substitutes_have_every_name_that_shipped_modules_use():
    files = contents.own_files()
    sources = b"\n".join(text for name, text in files.items() if re.fullmatch(r"kajitori/.*\.py", name)).decode()
    for library in ("orjson", "re2"):
        exec(files[f"{library}.py"], names := {})
        used = set(re.findall(rf"(?<![\w\"]){library}\.(\w+)", sources))
        assert used and used - set(names) == set()


def test_an_absent_library_can_be_named_but_not_called():
    assert absent.x509.Certificate | None
    with pytest.raises(NotImplementedError, match="which the playground does not have"):
        try:
            absent.x509.load_pem_x509_certificate(b"")
        except absent.InvalidSignature:
            pytest.fail("an absent error was raised")


@pytest.mark.parametrize("text", [b'{"b": 1, "a": "\\u0026"}', b"[]", b'"spelling","data":{"a":1}'])
def test_a_fragment_has_the_same_value(text):
    ours, original = (each.dumps({"data": each.Fragment(text)}) for each in (substitute, orjson))
    assert orjson.loads(ours) == orjson.loads(original)
