"""A simulation pauses the scheduler and lets it decide in steps."""

from tests.support.scheduler.live import node, pod, running


async def test_a_paused_scheduler_decides_only_on_request_until_it_is_resumed():
    async with running(node("a")) as cluster:
        scheduler = cluster.scheduler
        scheduler.pause()
        await cluster.add(pod("one"), pod("two"))
        assert await cluster.placed() == {"one": "", "two": ""}
        assert not scheduler.is_writing
        assert scheduler.schedule_ready()
        assert scheduler.is_writing
        assert not scheduler.schedule_ready()
        await cluster.add(pod("three"))
        assert await cluster.placed() == {"one": "a", "two": "a", "three": ""}
        scheduler.resume()
        await cluster.clock.advance(0.1)
        assert await cluster.node_of("three") == "a"
