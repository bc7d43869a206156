"""Each controller writes as a service account of its own, whose token is requested when it is needed."""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import replace
from typing import Any

import orjson

from kajitori.api.errors import AlreadyExists, NotFound
from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.api.times import timestamp
from kajitori.client.http import HttpClient
from kajitori.client.kubeconfig import ClusterAccess, Impersonation
from kajitori.client.service_accounts import ACTING, AccountTokens, ActingWire
from kajitori.client.wire import WireResponse
from kajitori.kit.clock import VirtualClock


class Accounts:
    """Makes tokens `NAME-1`, `NAME-2`, ... for accounts that exist."""

    def __init__(self, clock: VirtualClock, *names: str) -> None:
        self.names = set(names)
        self.issued = 0
        self._clock = clock

    async def create(
        self, resource: Any, obj: Any, namespace: str = "", *, name: str = "", subresource: str = ""
    ) -> Any:
        if not subresource:
            self.names.add(obj["metadata"]["name"])
            return obj
        if name not in self.names:
            raise NotFound.of("", "serviceaccounts", name)
        self.issued += 1
        ends_s = self._clock.now() + obj["spec"]["expirationSeconds"]
        return {"status": {"token": f"{name}-{self.issued}", "expirationTimestamp": timestamp(ends_s)}}


class Wire:
    """Records who sends what; rejects the tokens in `revoked`."""

    address = "here"

    def __init__(self) -> None:
        self.seen: list[str] = []
        self.revoked: set[str] = set()

    async def request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse:
        token = headers.get("Authorization", "").removeprefix("Bearer ")
        self.seen.append(token)
        return WireResponse(401 if token in self.revoked else 200, {}, b"")

    def stream(self, target: str, accept: str = "") -> AbstractAsyncContextManager[tuple[int, AsyncIterator[bytes]]]:
        raise NotImplementedError

    async def close(self) -> None: ...


class ActingClient:
    def __init__(self, *accounts: str) -> None:
        self.clock = VirtualClock()
        self.accounts = Accounts(self.clock, *accounts)
        self.own, self.others = Wire(), Wire()
        self.wire = ActingWire(self.own, self.others, AccountTokens(self.accounts, self.clock))  # type: ignore[arg-type]

    async def ask(self, account: str = "") -> int:
        ACTING.set(account)
        return (await self.wire.request("GET", CONFIG_MAP.path("default"), b"", {})).status


async def test_controller_uses_its_service_account_and_the_process_its_own_identity() -> None:
    acting = ActingClient("replicaset-controller")

    await asyncio.gather(*(asyncio.create_task(acting.ask("replicaset-controller")) for _ in range(3)))
    await acting.ask()
    assert acting.others.seen == ["replicaset-controller-1"] * 3
    assert acting.own.seen == [""]


async def test_missing_service_account_is_created() -> None:
    acting = ActingClient()
    assert await acting.ask("job-controller") == 200
    assert acting.accounts.names == {"job-controller"}


async def test_tokens_are_renewed_before_they_end() -> None:
    acting = ActingClient("job-controller")

    await acting.ask("job-controller")
    await acting.clock.advance(3000)
    await acting.ask("job-controller")
    assert acting.others.seen == ["job-controller-1", "job-controller-2"]


async def test_rejected_token_is_replaced_once() -> None:
    acting = ActingClient("job-controller")
    acting.others.revoked = {"job-controller-1"}
    assert await acting.ask("job-controller") == 200
    acting.others.revoked = {f"job-controller-{number}" for number in range(2, 9)}
    assert await acting.ask("job-controller") == 401
    assert acting.accounts.issued == 3


async def test_a_service_account_that_another_server_has_just_created_is_used() -> None:
    acting = ActingClient()
    create = acting.accounts.create

    async def lose_race(resource, obj, *arguments, **options):
        created = await create(resource, obj, *arguments, **options)
        if not options:
            raise AlreadyExists.of("", "serviceaccounts", "job-controller")
        return created

    acting.accounts.create = lose_race
    assert await acting.ask("job-controller") == 200


async def test_a_controllers_connections_have_the_servers_settings_and_none_of_the_processs_credentials() -> None:
    """An API server prefers a client certificate to a token, so the controller would get the process's permissions."""
    clock, opened, sent, closed = VirtualClock(), [], [], []
    anonymous = ClusterAccess(
        server="https://api.test",
        certificate_authority=b"ca",
        tls_server_name="kubernetes",
        insecure_skip_tls_verify=True,
        proxy_url="http://proxy.test",
        socket="api.sock",
        origin="admin.conf",
    )
    own = replace(anonymous, token="own", client_certificate=b"crt", client_key=b"key", impersonated=Impersonation("x"))

    class Transport(Wire):
        def __init__(self, access, *_):
            self.access = access
            opened.append(access)

        async def request(self, method, target, body, headers):
            sent.append((self.access, method, target, headers.get("Authorization")))
            status = {"token": "issued", "expirationTimestamp": timestamp(clock.now() + 3600)}
            return WireResponse(200, {}, orjson.dumps({"status": status}))

        @asynccontextmanager
        async def stream(self, target, accept=""):
            sent.append((self.access, "WATCH", target.partition("?")[0], None))
            yield 200, nothing()

        async def close(self):
            closed.append(self.access)

    async def nothing():
        yield b""

    class Client(HttpClient):
        _transport_type = Transport

    async def act():
        ACTING.set("job-controller")
        await client.get(CONFIG_MAP, "b", "shop")
        assert [event async for event in client.watch(CONFIG_MAP, resource_version="1")] == []

    client = Client(own, clock, acts=True)
    await client.get(CONFIG_MAP, "a", "shop")
    await asyncio.create_task(act())
    await client.close()
    assert opened == closed == [own, anonymous]
    assert sent == [
        (own, "GET", "/api/v1/namespaces/shop/configmaps/a", None),
        (own, "POST", "/api/v1/namespaces/kube-system/serviceaccounts/job-controller/token", None),
        (anonymous, "GET", "/api/v1/namespaces/shop/configmaps/b", "Bearer issued"),
        (own, "WATCH", "/api/v1/configmaps", None),
    ]


async def test_concurrent_requests_share_one_token_for_each_account_and_keep_it() -> None:
    acting = ActingClient("a", "b")
    create = acting.accounts.create

    async def slowly(*arguments, **options):
        await acting.clock.sleep(1)
        return await create(*arguments, **options)

    acting.accounts.create = slowly
    requests = asyncio.gather(*map(acting.ask, "aabb"))
    await acting.clock.advance(1)
    assert (requests.result(), acting.accounts.issued) == ([200] * 4, 2)
