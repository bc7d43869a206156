"""Files in which init containers leave variables."""

import pytest

from kajitori.kubelet.pods.env_files import WrongEnvFile, value_in

TEXT = """
# what follows is for the application
COLOUR='red'
  SIZE='very
big'   # two lines
EMPTY= 'nothing'
QUOTED='a "b" $c \\n'
"""


@pytest.mark.parametrize(
    ("key", "value"),
    [("COLOUR", "red"), ("SIZE", "very\nbig"), ("EMPTY", ""), ("QUOTED", 'a "b" $c \\n'), ("MISSING", "")],
)
def test_values_are_literal(key, value):
    assert value_in(TEXT, key) == value
    assert value_in(TEXT.replace("\n", "\r\n"), key) == value


@pytest.mark.parametrize("text", ["A", "A=1", "A ='1'", "='1'", "A='1", "A='1' 2", 'A="1"'])
def test_malformed_line_is_rejected(text):
    with pytest.raises(WrongEnvFile, match="line 1: "):
        value_in(text, "A")


def test_lines_after_the_key_are_not_parsed():
    assert value_in("A='1'\nB", "A") == "1"
