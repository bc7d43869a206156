"""Shared work outlives a cancelled caller."""

import asyncio

import pytest

from kajitori.kit.shielding import shielded


async def test_an_error_that_another_caller_handles_is_not_logged():
    loop, logged = asyncio.get_running_loop(), []
    loop.set_exception_handler(lambda _, context: logged.append(context))
    work = loop.create_future()
    impatient, patient = (asyncio.create_task(shielded(work)) for _ in range(2))
    await asyncio.sleep(0)
    impatient.cancel()
    await asyncio.wait((impatient,))

    work.set_exception(OSError("down"))
    with pytest.raises(OSError, match="down"):
        await patient
    assert (impatient.cancelled(), logged) == (True, [])
