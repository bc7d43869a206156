"""Which member of etcd gets a call. The members are servers that respond with their own address."""

from unittest.mock import Mock

import grpc
import pytest
from google.protobuf.empty_pb2 import Empty

from kajitori.kit.clock import VirtualClock
from kajitori.storage.etcd_calls import FILES_CHECK_S, Calls
from kajitori.storage.etcd_channel import EtcdAddress, Members

pytestmark = pytest.mark.anyio
CALL = ("/test/Name", Empty(), bytes.decode, 60)


async def start_member():
    async def respond(request, context):
        return address.encode()

    handler = grpc.method_handlers_generic_handler("test", {"Name": grpc.unary_unary_rpc_method_handler(respond)})
    server = grpc.aio.server(handlers=[handler])
    address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    await server.start()
    return address, server


async def test_call_reaches_the_named_member_or_else_the_chosen_one():
    servers = dict([await start_member() for _ in range(3)])
    members = Members(EtcdAddress(tuple(servers)))
    try:
        for chosen in [*servers] * 2:
            assert await members.call(*CALL) == chosen
            assert [await members.call_to(each, *CALL) for each in servers] == list(servers)
            members.turn_from(chosen)
            members.turn_from(chosen)  # a second caller that saw the same failure
    finally:
        await members.close()
        for server in servers.values():
            await server.stop(None)


def test_chosen_member_stays_until_it_leaves():
    members = Members(EtcdAddress(("a", "b", "c")))
    members.turn_from("a", to="c")
    members.know(["c", "a", "d"])
    assert (members.all, members.chosen, members.at_home) == (("a", "c", "d"), "c", False)
    members.know(["d"])
    assert (members.all, members.chosen, members.at_home) == (("a", "d"), "a", True)


async def test_certificates_are_checked_once_in_each_period():
    clock = VirtualClock()
    calls = Calls(EtcdAddress(("a",)), clock)
    calls.members.renewed = Mock(return_value=())
    for _ in range(3):
        await clock.advance(FILES_CHECK_S)
        calls._renew()
        calls._renew()
    assert calls.members.renewed.call_count == 3
