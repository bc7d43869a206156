"""The gRPC health check (grpc.health.v1), encoded by hand: one string out, one enum back."""

import asyncio

from kajitori.api.protobuf.wire import bytes_field
from kajitori.api.values.go_durations import go_duration
from kajitori.kit.addresses import with_port
from kajitori.kit.rpc import Channel, RpcError
from kajitori.kubelet.probes.http import PROBE_AGENT, Outcome, user_agent

CHECK = "/grpc.health.v1.Health/Check"
SERVING = 1
_STATUS = ("UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN")


def _request(service: str) -> bytes:
    """HealthCheckRequest{service = 1}."""
    return bytes_field(1, service.encode()) if service else b""


def _status(response: bytes) -> int:
    """HealthCheckResponse{status = 1}; absent means 0, UNKNOWN."""
    return response[1] if len(response) >= 2 and response[0] == 0x08 else 0


async def probe_grpc(ip: str, port: int, service: str, timeout_s: float) -> Outcome:
    """A server that is about to listen has the whole time to do so."""
    address, limit = with_port(ip, port), go_duration(timeout_s)
    channel, connected = Channel(address, user_agent(PROBE_AGENT)), False
    try:
        async with asyncio.timeout(timeout_s):
            await channel.wait_until_connected()
            connected = True
            status = _status(await channel.call(CHECK, _request(service)))
    except TimeoutError:
        if connected:
            return Outcome(False, f"timeout: health rpc did not complete within {limit}")
        why = "context deadline exceeded"
        return Outcome(False, f'timeout: failed to connect service "{address}" within {limit}: {why}')
    except RpcError as error:
        return Outcome(False, _failure(error))
    finally:
        await channel.close()
    if status == SERVING:
        return Outcome(True)
    name = _STATUS[status] if status < len(_STATUS) else str(status)
    return Outcome(False, f'service unhealthy (responded with "{name}")')


def _failure(error: RpcError) -> str:
    if error.code == "Unimplemented":
        protocol = "the grpc health protocol (grpc.health.v1.Health)"
        return f"error: this server does not implement {protocol}: {error.details}"
    return f"error: health rpc probe failed: {error}"
