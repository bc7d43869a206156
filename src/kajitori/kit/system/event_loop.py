"""The fastest event loop of this system: uvloop, and on Windows asyncio's own."""

import asyncio
import sys
from collections.abc import Coroutine
from typing import Any

if sys.platform == "win32":
    _PEER_IS_GONE = (59, 64, 1236, 10053, 10054)
    """ERROR_UNEXP_NET_ERR, ERROR_NETNAME_DELETED, ERROR_CONNECTION_ABORTED, WSAECONNABORTED and WSAECONNRESET."""

    class _Proactor(asyncio.IocpProactor):
        """asyncio closes a listening socket for good when one client resets its connection before it is accepted."""

        def accept(self, listener: Any) -> asyncio.Future[Any]:
            return asyncio.ensure_future(self._accept_next(listener))

        async def _accept_next(self, listener: Any) -> Any:
            while True:
                try:
                    return await super().accept(listener)
                except OSError as error:
                    if error.winerror not in _PEER_IS_GONE:
                        raise

    def run[T](main: Coroutine[Any, Any, T]) -> T:
        with asyncio.Runner(loop_factory=lambda: asyncio.ProactorEventLoop(_Proactor())) as runner:
            return runner.run(main)

else:
    import uvloop

    def _report_error(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Logs the loop's errors, except for a false one.

        When a connection attempt is cancelled just as its TLS handshake ends, as by the timeout of a probe, uvloop
        closes the socket without notifying its TLS layer. That layer then fails to send a message that nobody needs.
        """
        closed = f"unable to perform operation on {context.get('transport')!r}; the handler is closed"
        if context.get("message") != "Fatal error on SSL protocol" or str(context.get("exception")) != closed:
            loop.default_exception_handler(context)

    def _new_loop() -> uvloop.Loop:
        loop = uvloop.new_event_loop()
        loop.set_exception_handler(_report_error)
        return loop

    def run[T](main: Coroutine[Any, Any, T]) -> T:
        """Like `asyncio.run`."""
        return uvloop.run(main, loop_factory=_new_loop)
