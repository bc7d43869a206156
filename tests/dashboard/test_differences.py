"""The old and the new value of a field, as the page shows them."""

import pytest

from kajitori.dashboard.differences import LINES_MAX, describe_field


def describe(old, new):
    return describe_field({"path": "data.a", "old": old, "new": new})


def test_short_values_stay_side_by_side():
    assert describe(2**60, "b") == {"path": "data.a", "old": str(2**60), "new": "b"}


def test_a_text_shows_its_changed_lines_with_their_neighbours():
    same = "".join(f"{number}\n" for number in range(1, 5001))
    assert describe(same + "old", same + "new")["lines"] == ["@@ 4999 @@", " 4999", " 5000", "-old", "+new"]


@pytest.mark.parametrize("after", [0, 2000])
def test_a_long_line_is_shown_where_it_differs(after):
    _, removed, added = describe(*("x" * 2000 + each + "x" * after for each in ("OLD", "NEW")))["lines"]
    assert removed.startswith("-…x") and "OLD" in removed and "NEW" in added


def test_a_large_difference_says_how_many_lines_are_left_out():
    found = describe("a\n" * 2000 + "a", "b\n" * 2000 + "b")
    assert (len(found["lines"]), found["moreLines"]) == (LINES_MAX, 1 + 2 * 2001 - LINES_MAX)
