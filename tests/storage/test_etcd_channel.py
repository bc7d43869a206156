"""Which member of etcd gets a call. The members are servers that respond with their own address."""

from unittest.mock import AsyncMock, Mock

import grpc
import pytest
from google.protobuf.empty_pb2 import Empty

from kajitori.apiserver.authn.pki import create_ca
from kajitori.kit.clock import VirtualClock
from kajitori.storage.etcd_calls import FILES_CHECK_S, Calls
from kajitori.storage.etcd_channel import EtcdAddress, Members, UnusableFile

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
        calls._reload_certificates()
        calls._reload_certificates()
    assert calls.members.renewed.call_count == 3


async def test_call_has_its_time_limit():
    members, stub = Members(EtcdAddress(("a",))), AsyncMock()
    members.channel = lambda _: Mock(**{"unary_unary.return_value": stub})
    await members.call(*CALL)
    stub.assert_awaited_once_with(Empty(), timeout=60)


def test_key_of_another_certificate_is_rejected(tmp_path):
    (certificate := tmp_path / "crt").write_bytes(create_ca("a", 1_800_000_000).certificate)
    (key := tmp_path / "key").write_bytes(create_ca("b", 1_800_000_000).key)
    with pytest.raises(UnusableFile) as caught:
        Members(EtcdAddress(("a",), certificate=str(certificate), key=str(key)))
    assert str(caught.value) == f"{certificate} and {key} do not match: specify a matching pair"
