"""A tunnel begins exactly after the head of the proxy's response."""

import asyncio
import ssl
from contextlib import nullcontext
from dataclasses import replace

import pytest

from kajitori.client.proxies import Proxy, proxy_from_environment
from tests.support.handshakes import connect
from tools.harness.certificate_forms import ca, signed_by


async def read_async(proxy):
    reader, writer = await proxy.open_tunnel("api.test", 443)
    try:
        return await reader.read()
    finally:
        writer.close()


async def read_blocking(proxy):
    with await asyncio.to_thread(proxy.connect, "api.test", 443, None, "", 60) as connection:
        return await asyncio.to_thread(connection.recv, 100)


async def through(response, read):
    async def serve(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        writer.write(response)
        writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        return await read(Proxy.parse(f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"))


@pytest.mark.parametrize("read", [read_async, read_blocking])
@pytest.mark.parametrize("head", [b"HTTP/1.0 200 Established\r\nVia: 1.0 a\r\n\r\n", b"HTTP/1.1 200\n\n"])
async def test_the_whole_head_is_read_and_nothing_more(read, head):
    assert await through(head + b"data", read) == b"data"


@pytest.mark.parametrize("read", [read_async, read_blocking])
@pytest.mark.parametrize(
    ("response", "error"),
    [
        (b"HTTP/1.1 200 OK\r\n", "incomplete"),
        (b"HTTP/1.1 407 Login\r\n\r\n", "407"),
        (b"x" * 70_000 + b"\n\n", "too long"),
    ],
    ids=["cut", "denied", "long"],
)
async def test_any_other_response_is_an_error(read, response, error):
    with pytest.raises(OSError, match=f"the proxy http://127.0.0.1.*{error}"):
        await through(response, read)


@pytest.mark.parametrize("is_insecure", [False, True])
def test_a_proxys_certificate_is_verified_unless_the_kubeconfig_skips_verification(is_insecure):
    context = replace(Proxy.parse("https://proxy.test"), is_insecure=is_insecure).tls()
    with nullcontext() if is_insecure else pytest.raises(ssl.SSLCertVerificationError, match="unknown authority"):
        connect(context, signed_by(ca()).server_context())


@pytest.mark.parametrize(("server", "expected"), [("10.1.9.9", ""), ("10.2.0.1", "http://proxy.test")])
def test_an_exception_with_host_bits_means_its_whole_network_as_in_go(server, expected):
    assert (
        proxy_from_environment(f"https://{server}", {"HTTPS_PROXY": "proxy.test", "NO_PROXY": "10.1.2.3/16"})
        == expected
    )
