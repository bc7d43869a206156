"""Calls a KMS plugin over gRPC on a unix socket (v2.KeyManagementService)."""

import uuid
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Protocol, cast

from kajitori.apiserver.encryption.envelope import EncryptedSeed, wrapped
from kajitori.apiserver.encryption.kms_api import api_pb2 as api

_SERVICE = "/v2.KeyManagementService/"
TIMEOUT_S = 3.0
Observe = Callable[[str, float, str], None]
"""Called after every call with the method, its duration in seconds, and gRPC's name of its outcome."""


class PluginFailed(Exception):
    """The plugin did not respond, or rejected the request; the message says which."""


@dataclass(frozen=True, slots=True)
class Status:
    version: str
    healthz: str
    key_id: str


class Plugin(Protocol):
    """Every method raises PluginFailed."""

    async def status(self) -> Status: ...

    async def encrypt(self, secret: bytes) -> EncryptedSeed: ...

    async def decrypt(self, wrap: EncryptedSeed) -> bytes: ...

    async def close(self) -> None: ...


class GrpcPlugin:
    """Connects with the first call. A call waits for the plugin to come up, but no longer than `timeout_s`."""

    def __init__(self, address: str, timeout_s: float, now_s: Callable[[], float], observe: Observe) -> None:
        """`address` is in gRPC's notation: unix:/run/kms.sock or unix-abstract:name."""
        from kajitori.kit import rpc  # loads grpcio

        self._rpc = rpc
        self._address = address
        self._timeout_s = timeout_s
        self._now_s = now_s
        self._observe = observe
        self._channel = rpc.Channel(address)

    async def _call(self, name: str, request: Any) -> Any:
        began_s, outcome = self._now_s(), "OK"
        try:
            response = await self._channel.call(
                _SERVICE + name, request.SerializeToString(), self._timeout_s, wait=True
            )
            return self._rpc.parse(getattr(api, f"{name}Response"), response)
        except self._rpc.RpcError as error:
            outcome = error.code
            raise PluginFailed(f"{self._address}: {name}: {outcome}: {error.details}") from error
        finally:
            self._observe(_SERVICE + name, self._now_s() - began_s, outcome)

    async def status(self) -> Status:
        found = await self._call("Status", api.StatusRequest())
        return Status(found.version, found.healthz, found.key_id)

    async def encrypt(self, secret: bytes) -> EncryptedSeed:
        found = await self._call("Encrypt", api.EncryptRequest(plaintext=secret, uid=str(uuid.uuid4())))
        return wrapped(found.key_id, found.ciphertext, found.annotations)

    async def decrypt(self, wrap: EncryptedSeed) -> bytes:
        request = api.DecryptRequest(
            ciphertext=wrap.source, uid=str(uuid.uuid4()), key_id=wrap.key_id, annotations=dict(wrap.annotations)
        )
        return cast(bytes, (await self._call("Decrypt", request)).plaintext)

    async def close(self) -> None:
        await self._channel.close()
