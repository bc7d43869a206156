"""docs/reference/configuration.md names every command and option, as the program prints them."""

from pathlib import Path

from kajitori.cli.main import build_cli
from kajitori.cli.reference import markdown

PAGE = Path(__file__).parents[2] / "docs/reference/configuration.md"
BEGIN, END = "<!-- reference: begin -->\n", "<!-- reference: end -->"


def test_the_page_has_what_the_program_prints():
    _, begin, rest = PAGE.read_text().partition(BEGIN)
    found, end, _ = rest.partition(END)
    assert begin and end
    assert found == markdown(build_cli()), "run `./run reference`"


def test_every_option_has_a_help_text():
    rows = [line.split(" | ") for line in markdown(build_cli()).splitlines() if line.startswith("| `")]
    assert len(rows) > 100
    assert [row[0] for row in rows if not row[1].strip()] == []
