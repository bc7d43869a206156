"""Plain models in SimPy, as an independent check of the laboratory's operations and of its policies for each caller.

They use no code of the laboratory. A pod is one core with a queue, and all times are exponential.
"""

import random
from collections.abc import Callable, Generator
from dataclasses import dataclass, field
from typing import Any

import simpy

Process = Generator[simpy.Event, Any]


@dataclass
class Outcomes:
    """The requests that have ended."""

    latencies_s: list[float] = field(default_factory=list)
    failed: int = 0


class _World:
    def __init__(self) -> None:
        self.env = simpy.Environment()
        self.random = random.Random(1)

    def pods(self, count: int) -> list[simpy.Resource]:
        return [simpy.Resource(self.env) for _ in range(count)]

    def pause(self, mean_ms: float) -> simpy.Event:
        return self.env.timeout(self.random.expovariate(1000 / mean_ms))

    def compute(self, pod: simpy.Resource, mean_ms: float) -> Process:
        with pod.request() as turn:
            yield turn
            yield self.pause(mean_ms)

    def run(self, request: Callable[[], Process], rate: float, duration_s: float) -> None:
        def arrive() -> Process:
            while True:
                yield self.pause(1000 / rate)
                self.env.process(request())

        self.env.process(arrive())
        self.env.run(duration_s)


def two_operations(rate: float, duration_s: float) -> dict[str, Outcomes]:
    """Two web pods and a database. A quarter of the requests buy, and the others browse.

    Browsing takes 2 ms, waits for 5 ms and reads for 1 ms; a read fails at times, which is ignored. Buying takes 12 ms
    and writes for 8 ms; a fifth of the writes fail.
    """
    world = _World()
    web, [db] = world.pods(2), world.pods(1)
    outcomes = {"browse": Outcomes(), "buy": Outcomes()}

    def request() -> Process:
        began_s, pod = world.env.now, world.random.choice(web)
        if world.random.random() < 0.75:
            yield from world.compute(pod, 2)
            yield world.pause(5)
            yield from world.compute(db, 1)
            outcomes["browse"].latencies_s.append(world.env.now - began_s)
            return
        yield from world.compute(pod, 12)
        yield from world.compute(db, 8)
        if world.random.random() < 0.2:
            outcomes["buy"].failed += 1
        else:
            outcomes["buy"].latencies_s.append(world.env.now - began_s)

    world.run(request, rate, duration_s)
    return outcomes


def least_request(callers: int, rate: float, duration_s: float) -> Outcomes:
    """Ten pods of 50 ms. A random caller takes the one of two pods to which it has fewer open requests itself."""
    world, outcomes = _World(), Outcomes()
    pods = world.pods(10)
    counts = [dict.fromkeys(pods, 0) for _ in range(callers)]

    def request() -> Process:
        began_s, own = world.env.now, world.random.choice(counts)
        pod = min(world.random.sample(pods, 2), key=own.__getitem__)
        own[pod] += 1
        yield from world.compute(pod, 50)
        own[pod] -= 1
        outcomes.latencies_s.append(world.env.now - began_s)

    world.run(request, rate, duration_s)
    return outcomes


def slow_pod(rate: float, duration_s: float, *, ejects: bool) -> Outcomes:
    """Four callers, and five pods of 10 ms. The first needs 15 ms, and then waits for exactly 300 ms.

    If a caller `ejects`, it avoids that pod for 2 s after three responses from it: only those take over 250 ms.
    """
    world, outcomes = _World(), Outcomes()
    slow, *healthy = pods = world.pods(5)
    strikes, avoided_until_s = [0] * 4, [0.0] * 4

    def request() -> Process:
        began_s, caller = world.env.now, world.random.randrange(4)
        pod = world.random.choice(healthy if began_s < avoided_until_s[caller] else pods)
        yield from world.compute(pod, 15 if pod is slow else 10)
        if pod is slow:
            yield world.env.timeout(0.3)
            if ejects and world.env.now >= avoided_until_s[caller]:
                strikes[caller] += 1
                if strikes[caller] % 3 == 0:
                    avoided_until_s[caller] = world.env.now + 2
        outcomes.latencies_s.append(world.env.now - began_s)

    world.run(request, rate, duration_s)
    return outcomes
