"""The lifecycle hooks postStart and preStop: exec, httpGet and sleep. They have no time limit of their own; the caller
sets it."""

from collections.abc import Callable
from dataclasses import dataclass

from kajitori.api.meta import Object
from kajitori.kit.clock import Clock
from kajitori.kubelet.probes.http import (
    BadResponse,
    Dial,
    HttpRequest,
    PlainResponse,
    UnknownPort,
    get,
    open_socket,
    request_of,
)
from kajitori.kubelet.runtime.interface import Runtime, RuntimeFailure

AGENT = "kube-lifecycle"


class HookFailed(Exception):
    """The message may contain the hook's output."""


@dataclass(frozen=True, slots=True)
class HookTarget:
    container_id: str
    container: Object
    pod: str
    """The name of the pod in messages."""
    pod_ip: str
    dial: Dial = open_socket


Warn = Callable[[str, str], None]
"""Called with the reason and message of an event."""


async def run_hook(handler: Object, target: HookTarget, runtime: Runtime, clock: Clock, warn: Warn) -> None:
    """Raises HookFailed."""
    where = f'for Container "{target.container["name"]}" in Pod "{target.pod}"'
    if command := (handler.get("exec") or {}).get("command"):
        hook = f"Exec lifecycle hook ([{' '.join(command)}]) {where}"
        try:
            result = await runtime.exec_sync(target.container_id, command, 0)
        except RuntimeFailure as error:
            raise HookFailed(f'{hook} failed - error: {error}, message: ""') from None
        if result.exit_code:
            output, stderr = (data.decode(errors="replace") for data in (result.stdout + result.stderr, result.stderr))
            why = f"command '{' '.join(command)}' exited with {result.exit_code}: {stderr}"
            raise HookFailed(f'{hook} failed - error: {why}, message: "{output}"')
    elif (http := handler.get("httpGet")) is not None:
        try:
            await _ask(request_of(http, target.container, target.pod_ip, AGENT, target.dial), warn)
        except (BadResponse, OSError, UnknownPort) as error:
            path = http.get("path") or "/"
            raise HookFailed(f"HTTP lifecycle hook ({path}) {where} failed - error: {error}") from None
    elif (sleep := handler.get("sleep")) is not None:
        await clock.sleep(float(sleep.get("seconds") or 0))


async def _ask(request: HttpRequest, warn: Warn) -> None:
    """Any response counts as success, whatever its status. A server that speaks HTTP where HTTPS was expected is asked
    again over HTTP."""
    try:
        await get(request)
    except PlainResponse:
        await get(request.plain())
        text = f"request to HTTPS lifecycle hook {request.address} got HTTP response, retry with HTTP succeeded"
        warn("LifecycleHTTPFallback", text)
