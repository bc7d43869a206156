import asyncio

from kajitori.kit.clock import VirtualClock
from kajitori.kit.toggle import Toggle


async def test_runs_never_overlap_their_cleanup_is_not_interrupted_and_an_error_is_raised():
    clock, toggle, steps = VirtualClock(), Toggle(), []

    async def run():
        steps.append("start")
        try:
            await clock.sleep(10)
            raise ValueError
        finally:
            await clock.sleep(1)
            steps.append("clean")

    task = asyncio.ensure_future(toggle.run_while_set(run))
    for on in (False, True, False, True, False, True):
        toggle.turn(on=on)
        await clock.settle()
    assert steps == ["start"]
    await clock.advance(20)
    assert steps == ["start", "clean"] * 2
    assert isinstance(task.exception(), ValueError) and toggle.listeners == []
