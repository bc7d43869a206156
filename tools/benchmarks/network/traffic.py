"""A server and a client that measure a connection. Only the standard library, so that each try starts at once."""

import socket
import statistics
import sys
import threading
import time
from collections import deque
from contextlib import suppress

PORT, CHUNK_BYTES = 5201, 1 << 20
STRETCH = 32
"""Chunks. A longer stretch seldom passes without other work, and a shorter one fits into the buffers."""


def serve() -> None:
    """Swallow everything, or, if the first byte is `e`, return every byte."""

    def respond(connection: socket.socket) -> None:
        with connection, suppress(OSError):
            buffer = bytearray(CHUNK_BYTES)
            if connection.recv(1) == b"e":
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                while data := connection.recv(1):
                    connection.send(data)
            while connection.recv_into(buffer):
                pass

    with socket.create_server(("", PORT)) as server:
        while True:
            threading.Thread(target=respond, args=(server.accept()[0],), daemon=True).start()


def send(address: str, seconds: float) -> float:
    """Gbit/s of one connection in its best stretch. It is short, as other work on this machine interrupts longer
    ones."""
    best, marks = 0.0, deque[float]()
    with socket.create_connection((address, PORT)) as connection:
        connection.send(b"s")
        data, began_s = bytes(CHUNK_BYTES), time.monotonic()
        while time.monotonic() - began_s < seconds:
            connection.sendall(data)
            marks.append(time.monotonic())
            if len(marks) > STRETCH:
                best = max(best, STRETCH * CHUNK_BYTES * 8 / (marks[-1] - marks.popleft()) / 1e9)
    return best


def echo(address: str, times: int = 2000) -> float:
    """The median time to a response, in microseconds."""
    with socket.create_connection((address, PORT)) as connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.send(b"e")
        took = []
        for _ in range(times):
            began_s = time.perf_counter()
            connection.send(b"x")
            connection.recv(1)
            took.append(time.perf_counter() - began_s)
        return statistics.median(took) * 1e6


if __name__ == "__main__":
    if sys.argv[1] == "serve":
        serve()
    else:
        print(send(sys.argv[2], 0.4) if sys.argv[1] == "send" else echo(sys.argv[2]))
