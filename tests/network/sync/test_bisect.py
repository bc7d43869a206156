"""The parts to blame are found without asking about each one."""

import asyncio
from collections.abc import Sequence

import pytest

from kajitori.network.sync.bisect import find_refused


@pytest.mark.parametrize("culprits", [[], [0], [499], [3, 4, 250], [7, 100, 200, 300, 400]])
def test_culprits_are_found_in_few_questions(culprits: list[int]) -> None:
    questions = 0

    async def refusal(parts: Sequence[int]) -> str:
        nonlocal questions
        questions += 1
        return "bad" if set(parts) & set(culprits) else ""

    found = asyncio.run(find_refused(range(500), refusal))
    assert found == dict.fromkeys(culprits, "bad")
    assert questions <= 1 + 20 * len(culprits)


def test_of_two_that_clash_the_later_is_left_out() -> None:
    async def refusal(parts: Sequence[str]) -> str:
        return "clash" if {"b", "d"} <= set(parts) else ""

    assert asyncio.run(find_refused("abcde", refusal)) == {"d": "clash"}


def test_none_is_blamed_for_a_fault_of_the_rest() -> None:
    async def refusal(parts: Sequence[str]) -> str:
        return "a bad default certificate"

    assert asyncio.run(find_refused("abcde", refusal)) == {}
