"""Runs all cases at once through one Envoy on loopback, each with its own route, cluster and pods."""

import asyncio
import json
import tempfile
from collections import defaultdict, deque
from contextlib import AsyncExitStack, closing, suppress
from pathlib import Path
from random import Random
from typing import Any

from kajitori.network.envoy.process.program import find_envoy
from tools.compare.mesh import cases
from tools.compare.mesh.cases import CASES, Case
from tools.harness.echo import LOOPBACK
from tools.harness.ports import free_port

_POLICIES = {"random": "RANDOM", "roundrobin": "ROUND_ROBIN", "leastrequest": "LEAST_REQUEST"}
_FILTERS = "type.googleapis.com/envoy.extensions.filters"
_END = b"\r\n\r\n"
_START_S = 120
_LAG_MAX_S = 0.5


def _address(port: int) -> dict[str, Any]:
    return {"address": {"socket_address": {"address": LOOPBACK, "port_value": port}}}


def _cluster(case: Case, ports: list[int]) -> dict[str, Any]:
    """Envoy's defaults stay, except those that would allow only three retries at once, and no ejection among four."""
    limits: dict[str, Any] = {"max_retries": 1000}
    if case.retry == "budget":
        limits = {"retry_budget": {"budget_percent": {"value": 100 * cases.BUDGET}}}
    endpoints = [{"lb_endpoints": [{"endpoint": _address(port)} for port in ports]}]
    cluster = {
        "name": str(case),
        "lb_policy": _POLICIES[case.balancer],
        "load_assignment": {"cluster_name": str(case), "endpoints": endpoints},
        "circuit_breakers": {"thresholds": [limits]},
    }
    if case.ejection == "ejection":
        cluster["outlier_detection"] = {"max_ejection_percent": 50}
    return cluster


def _route(case: Case) -> dict[str, Any]:
    retries = 0 if case.retry == "once" else cases.RETRIES
    policy = {"retry_on": "5xx", "num_retries": retries, "per_try_timeout": f"{cases.TIMEOUT_S}s"}
    return {"match": {"path": f"/{case}"}, "route": {"cluster": str(case), "retry_policy": policy}}


def _configuration(port: int, pod_ports: list[int]) -> dict[str, Any]:
    manager = {
        "@type": f"{_FILTERS}.network.http_connection_manager.v3.HttpConnectionManager",
        "stat_prefix": "mesh",
        "route_config": {"virtual_hosts": [{"name": "all", "domains": ["*"], "routes": list(map(_route, CASES))}]},
        "http_filters": [{"name": "router", "typed_config": {"@type": f"{_FILTERS}.http.router.v3.Router"}}],
    }
    listener = _address(port) | {"filter_chains": [{"filters": [{"name": "http", "typed_config": manager}]}]}
    return {"static_resources": {"listeners": [listener], "clusters": [_cluster(case, pod_ports) for case in CASES]}}


class _Pod:
    """Serves every case by its path. As most servers do, it finishes a request that its caller has given up."""

    def __init__(self, *, is_bad: bool) -> None:
        self._is_bad = is_bad
        self._random = Random(1)
        self._ends_s: defaultdict[str, deque[float]] = defaultdict(deque)
        """When each accepted request of an overload ends, by path."""

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, asyncio.IncompleteReadError, asyncio.CancelledError):
            while True:
                path = (await reader.readuntil(_END)).split()[1].decode()
                if self._is_bad and path.startswith("/hanging"):
                    continue
                status, wait_s = self._plan(path)
                await asyncio.sleep(wait_s)
                writer.write(b"HTTP/1.1 %d -\r\nContent-Length: 0%b" % (status, _END))

    def _plan(self, path: str) -> tuple[int, float]:
        """Return the status, and the time until it is sent."""
        if path.startswith("/overload"):
            return self._enqueue(self._ends_s[path])
        if not self._is_bad:
            return 200, cases.USUAL_S
        if path.startswith("/failing"):
            return 500, cases.USUAL_S
        return 200, cases.USUAL_S + self._random.expovariate(1 / cases.SLOW_S)

    def _enqueue(self, ends_s: deque[float]) -> tuple[int, float]:
        now_s = asyncio.get_running_loop().time()
        while ends_s and ends_s[0] <= now_s:
            ends_s.popleft()
        if len(ends_s) > cases.QUEUE_LIMIT:
            return 503, 0
        ends_s.append((ends_s[-1] if ends_s else now_s) + cases.OVERLOADED_S)
        return 200, ends_s[-1] - now_s


async def _send_load(port: int, case: Case) -> float:
    """Return the percentage of failed requests."""
    idle: list[tuple[asyncio.StreamReader, asyncio.StreamWriter]] = []

    async def has_failed() -> bool:
        reader, writer = idle.pop() if idle else await asyncio.open_connection(LOOPBACK, port)
        writer.write(f"HEAD /{case} HTTP/1.1\r\nHost: web".encode() + _END)
        head = await reader.readuntil(_END)
        idle.append((reader, writer))
        return head.split()[1] != b"200"

    random = Random(str(case))
    loop = asyncio.get_running_loop()
    began_s = loop.time()
    requests = []
    async with asyncio.TaskGroup() as group:
        for at_s in sorted(random.uniform(0, cases.DURATION_S) for _ in range(cases.RATE * cases.DURATION_S)):
            await asyncio.sleep(began_s + at_s - loop.time())
            if loop.time() > began_s + at_s + _LAG_MAX_S:
                raise TimeoutError
            requests.append(group.create_task(has_failed()))
    failures = sum(each.result() for each in requests)
    for _, writer in idle:
        writer.close()
    return round(100 * failures / len(requests), 1)


async def _wait_for_envoy(port: int) -> None:
    for _ in range(_START_S):
        with suppress(ConnectionRefusedError):
            _, writer = await asyncio.open_connection(LOOPBACK, port)
            writer.close()
            return
        await asyncio.sleep(1)
    raise SystemExit(f"Envoy does not listen after {_START_S} s")


async def measure() -> dict[str, float]:
    """Return the percentage of failed requests of each case."""
    port, *pod_ports = (free_port() for _ in range(1 + cases.PODS))
    async with AsyncExitStack() as stack:
        for each in pod_ports:
            pod = _Pod(is_bad=each == pod_ports[0])
            stack.callback((await asyncio.start_server(pod.serve, LOOPBACK, each, backlog=4096)).close)
        file = Path(stack.enter_context(tempfile.TemporaryDirectory()), "envoy.json")
        await asyncio.to_thread(file.write_text, json.dumps(_configuration(port, pod_ports)))
        options = ("--concurrency", "1", "--disable-hot-restart", "--log-level", "error")
        envoy = await asyncio.create_subprocess_exec(find_envoy(), "--config-path", file, *options)
        stack.push_async_callback(envoy.wait)
        stack.callback(envoy.kill)
        await _wait_for_envoy(port)
        try:
            async with asyncio.TaskGroup() as group:
                loads = {str(case): group.create_task(_send_load(port, case)) for case in CASES}
        except ExceptionGroup as errors:  # `except*` would wrap the exit in a group again
            if errors.split(TimeoutError)[1]:
                raise
            raise SystemExit(f"the load is over {_LAG_MAX_S} s late: run this on a less busy machine") from None
    return {name: load.result() for name, load in loads.items()}
