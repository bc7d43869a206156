"""Durations in Go's notation."""

import pytest

from kajitori.api.values.go_durations import duration_ns, duration_text


@pytest.mark.parametrize(
    ("text", "ns"),
    [
        ("0", 0),
        ("1h2m3.5s", 3_723_500_000_000),
        (".5s", 500_000_000),
        ("1.s", 1_000_000_000),
        ("-3ms", -3_000_000),
        ("+1us1ns", 1_001),
        ("9223372036854775807ns", 2**63 - 1),
        ("-9223372036854775808ns", -(2**63)),
    ],
)
def test_go_durations_are_parsed(text: str, ns: int) -> None:
    assert duration_ns(text) == ns


@pytest.mark.parametrize(
    "text", ["", "-", "1", "s", ".s", "1 s", "1d", "1h ", "--1s", "9223372036854775808ns", "9" * 21 + "h"]
)
def test_invalid_duration_error_quotes_the_text(text: str) -> None:
    with pytest.raises(ValueError, match="invalid duration"):
        duration_ns(text)


@pytest.mark.parametrize(
    "text", ["0s", "1ns", "1.5\u00b5s", "300ms", "1.5s", "10m0s", "1h0m0s", "1h2m3.25s", "-2m0s", "8760h0m0s"]
)
def test_a_duration_is_shown_as_go_shows_it(text: str) -> None:
    assert duration_text(duration_ns(text)) == text
