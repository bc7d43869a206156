"""A reserved port is still free when the child process needs it."""

import socket

import pytest

from kajitori.kit import ports
from kajitori.kit.ports import reserve_ports
from tools.harness.ports import free_port

LOOPBACK = "127.0.0.1"


def test_a_reserved_port_is_neither_ephemeral_nor_a_node_port():
    with reserve_ports(LOOPBACK, 3) as reserved:
        assert len(set(reserved)) == 3 and max(reserved) < 30_000
        for port in reserved:
            socket.create_server((LOOPBACK, port)).close()


def test_ports_that_are_reserved_or_in_use_are_not_given_out(monkeypatch):
    used, free = free_port(), free_port()
    monkeypatch.setattr(ports, "PORTS", [used, free])
    with socket.create_server((LOOPBACK, used)):
        with reserve_ports(LOOPBACK, 1) as reserved:
            assert reserved == [free]
            with pytest.raises(OSError, match="are in use"), reserve_ports(LOOPBACK, 1):
                pass
        with reserve_ports(LOOPBACK, 1) as again:
            assert again == [free]
