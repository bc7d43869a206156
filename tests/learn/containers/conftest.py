import socket

import pytest


@pytest.fixture(autouse=True)
def no_connections(monkeypatch):
    """The addresses of simulated pods may belong to real hosts."""
    tried = []

    def reject(_, address):
        tried.append(address)
        raise PermissionError

    monkeypatch.setattr(socket.socket, "connect", reject)
    monkeypatch.setattr("asyncio.open_connection", lambda *address, **_: reject(None, address))
    yield
    assert tried == []
