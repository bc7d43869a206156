"""YAML is read into JSON's data model, and no document can bring down the process."""

import math
from typing import Any

import orjson
import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st

from kajitori.api import yaml_documents
from kajitori.api.yaml_documents import YamlError, dump_yaml, load_yaml, load_yaml_documents, repeated_keys

TEXTS = st.text(st.characters(exclude_categories=["Cs"]), max_size=12)
FLOATS = st.floats(allow_nan=False, allow_infinity=False)
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers(-(2**63), 2**64 - 1) | FLOATS | TEXTS,
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(TEXTS, inner, max_size=4),
    max_leaves=20,
)


@pytest.mark.unsampled
@settings(max_examples=300, deadline=None, derandomize=True)
@given(VALUES)
def test_yaml_round_trips(document: Any) -> None:
    assert same(load_yaml(dump_yaml(document)), document)


@settings(max_examples=200, deadline=None, derandomize=True)
@given(VALUES)
def test_json_is_yaml(document: Any) -> None:
    """Indented, because YAML needs a space after a colon; without non-ASCII text, of which YAML allows less."""
    text = orjson.dumps(document, option=orjson.OPT_INDENT_2)
    if not any(byte >= 0x7F for byte in text):
        assert same(load_yaml(text), document)


def same(found: Any, wanted: Any) -> bool:
    if isinstance(wanted, dict):
        return (
            isinstance(found, dict) and found.keys() == wanted.keys() and all(same(found[k], wanted[k]) for k in found)
        )
    if isinstance(wanted, list):
        return isinstance(found, list) and len(found) == len(wanted) and all(map(same, found, wanted, strict=False))
    if isinstance(wanted, float):
        return isinstance(found, int | float) and math.isclose(found, wanted, rel_tol=1e-15)
    return type(found) is type(wanted) and bool(found == wanted)


@settings(max_examples=500, deadline=None, derandomize=True)
@given(st.binary(max_size=40) | st.text(alphabet="ab01.-:?[]{}&*!|>'\"#%@, \n\t~<=", max_size=30).map(str.encode))
def test_any_bytes_are_read_as_json_data_or_rejected(text: bytes) -> None:
    try:
        document = load_yaml(text)
        repeated_keys(text)
    except YamlError as error:
        assert str(error)
        return
    orjson.dumps(document)


@pytest.mark.parametrize(
    "text", [b"[" * 100_000, b"- " * 100_000, b"{a: " * 100_000, b"? " * 100_000, b"[{a: " * 100_000]
)
def test_excessive_nesting_is_rejected(text: bytes) -> None:
    with pytest.raises(YamlError):
        load_yaml(text)


@pytest.mark.parametrize("item", [b"x", b"'" + b"long" * 1000 + b"'"])
def test_alias_bomb_is_rejected(item: bytes) -> None:
    lines = [b"a0: &a0 [" + b",".join([item] * 10) + b"]"]
    lines += [b"a%d: &a%d [%b]" % (n, n, b",".join([b"*a%d" % (n - 1)] * 10)) for n in range(1, 10)]
    with pytest.raises(YamlError, match="excessive aliasing"):
        load_yaml(b"\n".join(lines))


PARSERS = [yaml.CSafeLoader, yaml_documents._PythonParser]


@pytest.mark.parametrize("parser", PARSERS)
def test_a_tab_may_separate_tokens(parser: type, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(yaml_documents, "_Parser", parser)
    text = 'a:\t1\nb: \t "x"\t\nc: y2\t# why\nd:\t\n  e: [1,\t2,\n\t3]\n'
    assert load_yaml(text) == {"a": 1, "b": "x", "c": "y2", "d": {"e": [1, 2, 3]}}
    assert load_yaml("one\ttwo\n") == "one\ttwo"
    assert load_yaml("a: one \ttwo\t\n  three\n") == {"a": "one \ttwo three"}


@pytest.mark.parametrize("parser", PARSERS)
@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("    image: b\n   ports: []\n", "line 8: did not find expected key"),
        ("     image: b\n", "line 8: mapping values are not allowed in this context"),
        ("\timage: b\n", "line 8: found a tab character that violates indentation"),
        ("    image:b\n    x: y\n", "line 9: could not find expected ':'"),
        ('    image: "b\n    x: y\n', "line 10: found unexpected end of stream"),
        ("    args: [a\n    x: y\n", "line 8: did not find expected ',' or ']'"),
        ("    args: [a,,]\n", "line 7: did not find expected node content"),
        ("    args:\n      - a\n      b: c\n", "line 9: did not find expected '-' indicator"),
        ("    image: - a\n", "line 8: block sequence entries are not allowed in this context"),
        ("    image: @b\n", "line 8: found character that cannot start any token"),
    ],
)
def test_a_syntax_error_has_the_line_and_words_of_kubectl(
    parser: type, text: str, message: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The messages are those of the real kubectl for the same text."""
    monkeypatch.setattr(yaml_documents, "_Parser", parser)
    with pytest.raises(YamlError) as raised:
        load_yaml("apiVersion: v1\nkind: Pod\nmetadata:\n  name: a\nspec:\n  containers:\n  - name: a\n" + text)
    assert yaml_documents.yaml_error(raised.value) == f"yaml: {message}"


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("a:\n  b: c\n d: e", "line 6: did not find expected key (while parsing a block mapping from line 4)"),
        ("a: *b", "line 4: unknown anchor 'b' referenced"),
    ],
)
def test_an_error_in_a_later_document_names_its_line_in_the_file(text: str, problem: str) -> None:
    with pytest.raises(YamlError) as raised:
        load_yaml_documents("---\nfirst: 1\n---\n" + text)
    assert yaml_documents.yaml_problem(raised.value) == problem


def test_aliases_and_merges_within_bounds_are_copies() -> None:
    document = load_yaml("a: &a {x: [1], w: 2}\nb: *a\nc: {w: 3, <<: *a}\nd: {<<: [{z: 0, x: 5}, *a]}\n'<<': text\n")
    assert document == {
        "a": {"x": [1], "w": 2}, "b": {"x": [1], "w": 2}, "c": {"w": 3, "x": [1]}, "d": {"z": 0, "x": 5, "w": 2},
        "<<": "text",
    }  # fmt: skip
    document["b"]["x"].append(2)
    document["c"]["x"].append(3)
    assert document["a"]["x"] == [1]


@pytest.mark.parametrize(
    "text", ["&a [*a]", "a: *b", "a: {<<: 1}", "? [a]\n: 1", "? {}\n", "null: 1", "a: .inf", "a: !!int x"]
)
def test_values_that_json_cannot_represent_are_rejected(text: str) -> None:
    with pytest.raises(YamlError):
        load_yaml(text)


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("2026-01-01", "2026-01-01"),
        ("12:30:45", "12:30:45"),
        ("yes", True),
        ("Off", False),
        ("0777", 511),
        ("0o17", 15),
        ("-0x1F", -31),
        ("0b11", 3),
        ("1_000", 1000),
        ("08", "08"),
        ("1e3", 1000),
        ("1e400", "1e400"),
        (".", "."),
        ("-", [None]),
        ("9" * 5000, "9" * 5000),
        ("18446744073709551615", 2**64 - 1),
        ("18446744073709551616", float(2**64)),
        ("'1'", "1"),
        ("!!str 1", "1"),
        ("!!float 1", 1),
        ("1.0", 1),
        ("1e19", 1e19),
        ("!!binary aGk=", "hi"),
        ("!foo bar", "bar"),
        ("!!python/object:os.system x", "x"),
        ("{1: a, true: b, 1.5: c}", {"1": "a", "true": "b", "1.5": "c"}),
        ("a: 1\n---\nb: 2", {"a": 1}),
        ("", None),
    ],
)
def test_plain_scalars(text: str, value: Any) -> None:
    found = load_yaml(text)
    assert found == value and type(found) is type(value)


def test_duplicate_keys() -> None:
    assert repeated_keys(b"a: 1\nb: {c: 1, c: 2}\na: 3\n---\na: 1\n") == [
        'line 2: key "c" already set in map',
        'line 3: key "a" already set in map',
    ]
    assert repeated_keys(b'{"a": [{"b": 1}], "b": "x:\\":"}') == []
    assert repeated_keys(b'{"a": 1, "a": 1}') == ['line 1: key "a" already set in map']


def test_output_has_no_aliases_and_quotes_timestamps():
    same = {"b": "1"}
    assert dump_yaml({"x": same, "z": same}) == b'x:\n  b: "1"\nz:\n  b: "1"\n'
    assert dump_yaml({"t": "2026-11-23T00:00:00Z"}) == b't: "2026-11-23T00:00:00Z"\n'


@pytest.mark.parametrize(("word", "means"), [("y", True), ("Y", True), ("n", False), ("N", False)])
def test_y_and_n_are_booleans(word, means):
    assert load_yaml(f"a: {word}\n") == {"a": means}
    assert load_yaml(dump_yaml({"a": word})) == {"a": word}


def test_duplicate_key_error_has_the_values_position_and_follows_nested_errors():
    text = b"l:\n  a: 1\nl:\n  a: 1\n  a: 2\n"
    assert repeated_keys(text) == ['line 5: key "a" already set in map', 'line 4: key "l" already set in map']


@pytest.mark.parametrize("text", ["a: 1\r\n---\r\nb: 2\r\n", "a: 1\n--- {b: 2}\n", "a: 1\n--- # {c: 3}\nb: 2"])
def test_no_document_is_lost_at_a_separator(text):
    assert load_yaml_documents(text) == [{"a": 1}, {"b": 2}]
