"""An open-loop load generator. It runs in a container, with Python's core modules only, and ends by itself.

Arguments: the address and port, the timeout, the seed, a file with the rate of each second, and a file with equally
likely CPU times. Requests arrive as a Poisson process, whether or not earlier ones have been served.

It prints `start TIME`, then one line for each second, then `end`. A line is `SECOND SENT CPU_S LAG_S`, followed by
`SECOND:LATENCY_S` for each request that has ended, with the second in which it was due, and -1 for a failure.
"""

import random
import selectors
import socket
import sys
import time
from collections.abc import Iterator

LEAD_S = 5.0
"""The time between the first line and the first request."""
GRACE_S = 5.0
"""A response may take this much longer than the timeout, which only bounds the wait for the server."""
IN_FLIGHT_MAX = 10_000
"""Further requests fail at once."""


def arrivals(rates: list[float], costs_s: list[float], seed: int) -> Iterator[tuple[float, float]]:
    """The time and the CPU time of each request."""
    rng = random.Random(seed)
    for second, rate in enumerate(rates):
        time_s = float(second)
        while rate and (time_s := time_s + rng.expovariate(rate)) < second + 1:
            yield time_s, rng.choice(costs_s)


class Generator:
    """Times count from `start_s` on the monotonic clock."""

    def __init__(self, address: tuple[str, int], timeout_s: float, start_s: float) -> None:
        self._address, self._timeout_s, self._start_s = address, timeout_s, start_s
        self._selector = selectors.DefaultSelector()
        self.in_flight: dict[socket.socket, float] = {}
        """When each open request was due, the oldest first."""
        self._ended: list[str] = []
        self._sent, self._cpu_s, self._lag_s = 0, 0.0, 0.0

    def now_s(self) -> float:
        return time.monotonic() - self._start_s

    def send(self, due_s: float, cpu_s: float) -> None:
        self._sent += 1
        self._lag_s = max(self._lag_s, self.now_s() - due_s)
        if len(self.in_flight) >= IN_FLIGHT_MAX:
            self._ended.append(f"{int(due_s)}:-1")
            return
        connection = socket.socket()
        connection.setblocking(False)
        connection.connect_ex(self._address)
        request = f"GET /{cpu_s:.6f}/{self._start_s + due_s + self._timeout_s:.3f} HTTP/1.0\r\n\r\n".encode()
        self._selector.register(connection, selectors.EVENT_WRITE, request)
        self.in_flight[connection] = due_s

    def work_until(self, time_s: float) -> None:
        while True:
            for key, _ in self._selector.select(max(0.0, time_s - self.now_s())):
                assert isinstance(key.fileobj, socket.socket)
                self._continue(key.fileobj, key.data)
            if self.now_s() >= time_s:
                return

    def _continue(self, connection: socket.socket, request: bytes) -> None:
        try:
            if request:
                connection.sendall(request)
                self._selector.modify(connection, selectors.EVENT_READ, b"")
                return
            head, _, body = connection.recv(256).partition(b"\r\n\r\n")
            self._cpu_s += float(body)
            self._end(connection, is_served=b" 200 " in head)
        except (OSError, ValueError):
            self._end(connection, is_served=False)

    def _end(self, connection: socket.socket, *, is_served: bool) -> None:
        due_s = self.in_flight.pop(connection)
        self._ended.append(f"{int(due_s)}:{self.now_s() - due_s if is_served else -1:.5f}")
        self._selector.unregister(connection)
        connection.close()

    def report(self, second: int) -> str:
        """The line of a second that has just ended."""
        for connection, due_s in list(self.in_flight.items()):
            if self.now_s() > due_s + self._timeout_s + GRACE_S:
                self._end(connection, is_served=False)
        line = " ".join([f"{second} {self._sent} {self._cpu_s:.6f} {self._lag_s:.4f}", *self._ended])
        self._ended, self._sent, self._cpu_s, self._lag_s = [], 0, 0.0, 0.0
        return line


def _write(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


def _numbers(path: str) -> list[float]:
    with open(path) as file:  # noqa: PTH123 - the image need not have pathlib
        return [float(word) for word in file.read().split()]


def main() -> None:
    host, port, timeout_s, seed, rates_file, costs_file = sys.argv[1:]
    rates = _numbers(rates_file)
    requests = arrivals(rates, _numbers(costs_file), int(seed))
    generator = Generator((host, int(port)), float(timeout_s), time.monotonic() + LEAD_S)
    _write(f"start {time.time() + LEAD_S}")
    request, second = next(requests, None), 0
    while second < len(rates) or generator.in_flight:
        while request and request[0] < second + 1:
            generator.work_until(request[0])
            generator.send(*request)
            request = next(requests, None)
        generator.work_until(second + 1)
        _write(generator.report(second))
        second += 1
    _write("end")


if __name__ == "__main__":
    main()
