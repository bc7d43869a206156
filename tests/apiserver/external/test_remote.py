"""Reviews that are posted over a real connection to a small server on the loopback."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from pathlib import Path

import orjson
import pytest

from kajitori.apiserver.external.remote import RemoteError, Responses, ReviewCaller
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.clock import SystemClock, VirtualClock


class Quick(SystemClock):
    """A clock on which the pauses between attempts take no time."""

    async def sleep(self, duration_s: float) -> None:
        await asyncio.sleep(0)


@contextlib.asynccontextmanager
async def server(*responses: tuple[int, bytes]) -> AsyncIterator[tuple[int, list[bytes]]]:
    """Gives these responses one after another, and repeats the last one; records the requests."""
    left, seen = list(responses), []

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(asyncio.IncompleteReadError, ConnectionError):
            while True:
                head = await reader.readuntil(b"\r\n\r\n")
                length = next(
                    int(h.split(b":")[1]) for h in head.split(b"\r\n") if h.lower().startswith(b"content-length")
                )
                seen.append(head + await reader.readexactly(length))
                status, body = left.pop(0) if len(left) > 1 else left[0]
                writer.write(b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%b" % (status, len(body), body))
        writer.close()

    listening = await asyncio.start_server(serve, "127.0.0.1", 0)
    async with listening:
        yield listening.sockets[0].getsockname()[1], seen


def kubeconfig(folder: Path, port: int) -> Path:
    path = folder / "webhook.kubeconfig"
    path.write_text(
        orjson.dumps(
            {
                "clusters": [{"name": "c", "cluster": {"server": f"http://127.0.0.1:{port}/review"}}],
                "users": [{"name": "u", "user": {"token": "mine"}}],
                "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}],
                "current-context": "x",
            }
        ).decode()
    )
    return path


async def test_a_review_goes_to_the_path_of_the_kubeconfig_with_its_credentials(tmp_path: Path) -> None:
    async with server((201, b'{"status":{"allowed":true}}')) as (port, seen):
        caller = ReviewCaller(kubeconfig(tmp_path, port), Quick())
        assert await caller.post({"kind": "SubjectAccessReview"}) == {"status": {"allowed": True}}
        assert seen[0].startswith(b"POST /review HTTP/1.1\r\n")
        assert b"Authorization: Bearer mine\r\n" in seen[0]
        assert seen[0].endswith(b'{"kind":"SubjectAccessReview"}')
        await caller.close()


@pytest.mark.parametrize(
    ("responses", "asked", "works"),
    [
        ([(503, b""), (500, b""), (200, b"{}")], 3, True),
        ([(503, b"")], 3, False),
        ([(400, b"")], 1, False),
        ([(200, b"nonsense")], 1, False),
        ([(200, b"[]")], 1, False),
    ],
)
async def test_transient_errors_are_retried(
    tmp_path: Path, responses: list[tuple[int, bytes]], asked: int, works: bool
) -> None:
    async with server(*responses) as (port, seen):
        caller = ReviewCaller(kubeconfig(tmp_path, port), Quick())
        if works:
            assert await caller.post({}) == {}
        else:
            with pytest.raises(RemoteError):
                await caller.post({})
        assert len(seen) == asked
        await caller.close()


async def test_unreachable_server_raises_an_error(tmp_path: Path) -> None:
    caller = ReviewCaller(kubeconfig(tmp_path, 1), Quick())
    with pytest.raises(RemoteError, match=r"127\.0\.0\.1:1"):
        await caller.post({})


def test_invalid_kubeconfig_is_named_in_the_error(tmp_path: Path) -> None:
    with pytest.raises(BadConfiguration, match=f"^{tmp_path}/none: "):
        ReviewCaller(tmp_path / "none", Quick())


async def test_responses_are_bounded_and_a_cancelled_caller_does_not_affect_others() -> None:
    clock, asked = VirtualClock(), 0
    responses: Responses[int] = Responses(clock, kept_max=2)

    async def ask() -> tuple[int, float]:
        nonlocal asked
        asked += 1
        await clock.sleep(1)
        return asked, 60.0

    first = asyncio.create_task(responses.of("q", ask))
    second = asyncio.create_task(responses.of("q", ask))
    await clock.settle()
    first.cancel()
    await clock.advance(1)
    assert await second == 1
    for question in ("a", "b"):
        task = asyncio.create_task(responses.of(question, ask))
        await clock.advance(1)
        await task
    assert responses.known("q") is None
    assert responses.known("b") == 3
    await clock.advance(61)
    assert responses.known("b") is None


async def test_a_server_without_a_path_gets_its_reviews_at_the_root(tmp_path: Path) -> None:
    async with server((200, b"{}")) as (port, seen):
        file = kubeconfig(tmp_path, port)
        file.write_text(file.read_text().replace("/review", ""))
        caller = ReviewCaller(file, Quick())
        await caller.post({})
        await caller.close()
        assert seen[0].startswith(b"POST / HTTP/1.1\r\n")
