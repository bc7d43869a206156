"""A failure stays with its item, and becomes a problem only if it lasts."""

import asyncio
import logging

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.kit.duty import LASTING_S, Duty, Problems
from kajitori.kit.errors import CommandError


@pytest.fixture
def clock():
    return VirtualClock()


@pytest.fixture
def problems():
    return Problems()


@pytest.fixture
def duty(clock, problems):
    return Duty("rules", logging.getLogger("test"), clock, problems)


def attempt(duty, item, error=None, **options):
    with duty.attempt(item, **options) as made:
        if error:
            raise error
    return made.has_failed


@pytest.mark.parametrize(
    ("error", "reason", "has_traceback"),
    [
        (CommandError("nft is missing"), "nft is missing", False),
        (OSError(28, "No space left on device"), "OSError: No space left on device", False),
        (RecursionError("too deep"), "RecursionError: too deep", True),
    ],
)
async def test_a_lasting_failure_is_logged_once_and_reported_until_it_ends(
    duty, clock, problems, caplog, error, reason, has_traceback
):
    assert (attempt(duty, "a", error), attempt(duty, "b")) == (True, False)
    assert problems.reasons == {}
    await clock.advance(LASTING_S)
    attempt(duty, "a", error)
    attempt(duty, "b")
    assert problems.reasons == {"rules a": reason}
    assert [bool(each.exc_info) for each in caplog.records] == [has_traceback]
    attempt(duty, "a")
    assert problems.reasons == {}


async def test_failures_with_a_success_between_them_are_no_problem(duty, clock, problems):
    for error in (OSError(), None, OSError(), None, OSError()):
        attempt(duty, "", error)
        await clock.advance(LASTING_S)
    assert problems.reasons == {}


def test_a_final_failure_is_a_problem_until_its_item_is_gone(duty, problems):
    for item in ("", "a", "b"):
        attempt(duty, item, CommandError("invalid"), is_final=True)
    duty.retain({"b"})
    assert list(problems.reasons) == ["rules", "rules b"]


def test_a_cancellation_is_no_failure(duty, problems):
    with pytest.raises(asyncio.CancelledError):
        attempt(duty, "", asyncio.CancelledError(), is_final=True)
    assert problems.reasons == {}
