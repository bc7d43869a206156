import asyncio
import socket
from contextlib import ExitStack

import pytest

from kajitori.apiserver.http.handover import Handover
from kajitori.apiserver.http.sockets import tcp_socket
from kajitori.apiserver.workers.acceptor import LATE_S, Acceptor
from kajitori.kit.clock import VirtualClock


class Scene:
    """Workers respond to a connection with their name."""

    def __init__(self, stack):
        self.stack, self.clock = stack, VirtualClock()
        self.acceptor, listener = Acceptor(self.clock), tcp_socket("127.0.0.1", 0)
        self.address = listener.getsockname()
        self.acceptor.listen(listener)
        stack.callback(self.acceptor.close)

    def channel(self):
        near, far = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.acceptor.add(near)
        return self.stack.enter_context(far)

    def worker(self, name):
        async def serve(connection):
            with connection:
                connection.send(name)

        handover = Handover(self.channel(), serve)
        self.stack.callback(handover.close)
        return handover

    def connect(self):
        connection = self.stack.enter_context(socket.create_connection(self.address))
        connection.setblocking(False)
        return asyncio.ensure_future(asyncio.get_running_loop().sock_recv(connection, 1))


@pytest.fixture
async def scene():
    with ExitStack() as stack:
        yield Scene(stack)


async def test_workers_get_connections_in_turn(scene):
    for name in (b"a", b"b", b"c"):
        scene.worker(name)
    assert b"".join(await asyncio.gather(*(scene.connect() for _ in range(9)))) == b"abcabcabc"


async def test_a_hung_worker_is_skipped_and_its_connections_survive_its_death(scene):
    hung = scene.channel()
    scene.worker(b"b")
    first = scene.connect()
    assert await scene.connect() == b"b"
    await scene.clock.advance(2 * LATE_S)
    assert [await scene.connect() for _ in range(3)] == [b"b"] * 3
    assert not first.done()
    hung.close()
    assert await first == b"b"


async def test_connections_wait_while_no_worker_runs(scene):
    scene.worker(b"a").close()
    waiting = [scene.connect() for _ in range(3)]
    await scene.clock.advance(1)
    scene.worker(b"b")
    assert await asyncio.gather(*waiting) == [b"b"] * 3
