"""A KMS plugin for tests."""

import hashlib

from kajitori.apiserver.encryption.envelope import EncryptedSeed, wrapped
from kajitori.apiserver.encryption.kms_service import PluginFailed, Status


def masked(data: bytes, key_id: str) -> bytes:
    """Encrypts and decrypts."""
    mask = hashlib.sha256(key_id.encode()).digest() * (len(data) // 32 + 1)
    return bytes(a ^ b for a, b in zip(data, mask, strict=False))


class Plugin:
    """A KMS plugin in this process."""

    def __init__(self) -> None:
        self.key_id = "key-1"
        self.encrypts_with = ""
        self.version = "v2"
        self.healthz = "ok"
        self.down = ""
        self.calls: list[str] = []

    async def status(self) -> Status:
        self._called("status")
        return Status(self.version, self.healthz, self.key_id)

    async def encrypt(self, secret: bytes) -> EncryptedSeed:
        self._called("encrypt")
        key_id = self.encrypts_with or self.key_id
        return wrapped(key_id, masked(secret, key_id), {"vault.example.com": b"1"})

    async def decrypt(self, wrap: EncryptedSeed) -> bytes:
        self._called("decrypt")
        return masked(wrap.source, wrap.key_id)

    def _called(self, name: str) -> None:
        self.calls.append(name)
        if self.down:
            raise PluginFailed(self.down)

    async def close(self) -> None:
        self.calls.append("close")
