"""The parts to blame are found without asking about each one."""

from collections.abc import Sequence

import pytest

from kajitori.network.sync.bisect import find_rejected


@pytest.mark.parametrize("culprits", [[], [0], [499], [3, 4, 250], [7, 100, 200, 300, 400]])
async def test_bad_items_are_found_in_few_trials(culprits: list[int]) -> None:
    questions = 0

    async def rejection(parts: Sequence[int]) -> str:
        nonlocal questions
        questions += 1
        return "bad" if set(parts) & set(culprits) else ""

    found = await find_rejected(range(500), rejection)
    assert found == dict.fromkeys(culprits, "bad")
    assert questions <= 1 + 20 * len(culprits)


async def test_later_of_two_conflicting_items_is_excluded() -> None:
    async def rejection(parts: Sequence[str]) -> str:
        return "clash" if {"b", "d"} <= set(parts) else ""

    assert await find_rejected("abcde", rejection) == {"d": "clash"}


async def test_no_item_is_blamed_for_an_unrelated_failure() -> None:
    async def rejection(parts: Sequence[str]) -> str:
        return "a bad default certificate"

    assert await find_rejected("abcde", rejection) == {}
