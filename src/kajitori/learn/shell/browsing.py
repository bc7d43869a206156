"""`open`, which shows an address in the playground's browser pane."""

from contextlib import suppress

from kajitori.kit.translations import Message
from kajitori.learn.shell.call import Call, Failure


async def show_in_browser(call: Call, url: str) -> None:
    """Does nothing without a page."""
    with suppress(Failure):
        await call.context.ask("browse", {"url": url})


async def run(call: Call) -> int:
    if list(call.arguments[:1]) == ["-a"] and len(call.arguments) == 2:
        problem = Message(
            t"{call.name}: there are no desktop applications here; skip this step, as the cluster already runs"
        )
        raise Failure(call.context.translate(problem), 2)
    if len(call.arguments) != 1:
        raise Failure(f"Usage: {call.name} URL", 2)
    await call.context.ask("browse", {"url": call.arguments[0]})
    return 0
