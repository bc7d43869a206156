"""Two workers of one server in one event loop, so that a test decides which of them lags behind."""

import asyncio
import socket
from contextlib import AsyncExitStack

import orjson
import pytest

from kajitori.api.kinds import core
from kajitori.apiserver.admission.plugin_settings import EventLimit, PluginSettings
from kajitori.apiserver.admission.quota_sharing import KEPT_S
from kajitori.apiserver.admission.quotas import QuotaLedger
from kajitori.apiserver.encryption.kms_service import PluginFailed
from kajitori.apiserver.encryption.shared_seeds import SharedSeeds, SharingPlugin
from kajitori.apiserver.in_process import secured_server
from kajitori.apiserver.journal.config import JournalConfig
from kajitori.apiserver.requests.interfaces import User
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.types import Request
from kajitori.apiserver.server import ApiServerConfig
from kajitori.apiserver.worker_group import WorkerGroup, committed, shared_memory
from kajitori.apiserver.workers.call_router import CallRouter
from kajitori.kit.clock import VirtualClock
from kajitori.kit.link import Link
from tests.support.apiserver.kms import Plugin
from tests.support.storage.replicas import hosted, stalled

ADMIN, ANN = User("root", ("system:masters",)), User("ann", ("system:authenticated",))
DEFAULT = "/api/v1/namespaces/default"
CHANGES = "/apis/journal.kajitori.io/v1/namespaces/default/changes"


def request_of(method, target, document=None):
    path, _, query = target.partition("?")
    body = orjson.dumps(document) if document else b""
    return Request(method, path, Query(query), {"content-type": "application/json"}, body)


class Worker:
    def __init__(self, secured, replica, link):
        self.server, self.guard, self.replica, self.link = secured.server, secured.guard, replica, link

    async def ask(self, method, target, document=None, user=ADMIN):
        await self.server.cache.caught_up()
        return await self.server.respond(request_of(method, target, document), user)

    def anonymously(self, path):
        """The way that a request takes from a connection."""
        return asyncio.ensure_future(self.server._http.application(request_of("GET", path)))


async def start(stack, folder, clock):
    memory, router, workers = shared_memory(2), CallRouter(clock, lambda path: ()), []
    host = await stack.enter_async_context(hosted(folder / "db", committed(memory)))
    for number in (1, 2):
        links = Link(router.handlers), Link({})
        for link, end in zip(links, socket.socketpair(), strict=True):
            await link.open(end)
            stack.callback(link.close)
        links[0].handlers["others stopped"] = lambda: asyncio.sleep(0)
        router.add(number, links[0])
        worker_group, replica = WorkerGroup(number, "server", memory, links[1], clock), await host.replica()
        secured = secured_server(
            folder / "pki",
            clock,
            replica,
            config=ApiServerConfig(journal=JournalConfig(), worker_group=worker_group),
            worker_group=worker_group,
            plugins_on=frozenset({"EventRateLimit"}),
            plugin_settings=PluginSettings(event_limits=(EventLimit("Server", 1, 3, 1),)),
        )
        workers.append(Worker(await stack.enter_async_context(secured), replica, links[1]))
    return workers


@pytest.fixture(scope="module")
def clock():
    return VirtualClock()


@pytest.fixture(scope="module")
async def workers(tmp_path_factory, clock):
    async with AsyncExitStack() as stack:
        yield await start(stack, tmp_path_factory.mktemp("workers"), clock)


@pytest.fixture
def first(workers):
    return workers[0]


@pytest.fixture
def second(workers):
    return workers[1]


async def test_a_lagging_worker_waits_for_a_new_crd_and_a_new_binding(first, second, clock):
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    spec = {"group": "a.io", "scope": "Cluster", "names": {"plural": "bs", "kind": "B"}, "versions": [version]}
    binding = {
        "metadata": {"name": "everybody"},
        "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "User", "name": "system:anonymous"}],
    }

    assert (await second.anonymously("/apis/a.io/v1/bs")).status == 403
    with stalled(second.replica):
        crd = {"metadata": {"name": "bs.a.io"}, "spec": spec}
        await first.ask("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", crd)
        await first.ask("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", binding)
        listing = second.anonymously("/apis/a.io/v1/bs?resourceVersion=0")
        await clock.advance(1)
    assert (await listing).status == 200


async def test_a_worker_that_stays_behind_rejects_requests_but_reports_its_health(first, second, clock):
    with stalled(second.replica):
        await first.ask("POST", f"{DEFAULT}/configmaps", {"metadata": {"name": "late"}})
        responses = [second.anonymously(path) for path in ("/version", "/livez", "/readyz")]
        await clock.advance(4)
        assert [(await each).status for each in responses] == [503, 200, 500]
        assert ("Retry-After", "1") in responses[0].result().headers
    await second.server.cache.caught_up()
    assert (await second.anonymously("/readyz")).status == 200


async def test_a_worker_whose_cache_is_stuck_restarts(first, second, clock):
    restarts, counts = [], []
    second.server.config.worker_group.restart = lambda: restarts.append(1)
    with stalled(second.replica):
        await first.ask("POST", f"{DEFAULT}/configmaps", {"metadata": {"name": "later"}})
        for _ in range(4):
            response = second.anonymously("/version")
            await clock.advance(4)
            await response
            counts.append(len(restarts))
    assert counts == [0, 0, 0, 1]


async def test_only_fresh_reservations_of_quota_count_after_a_restart(first, second, clock):
    quota = {"metadata": {"name": "few"}, "spec": {"hard": {"secrets": "2"}}}

    async def used_after_a_restart():
        await first.server.cache.caught_up()
        ledger = QuotaLedger(first.server.objects, first.server.registry, clock)
        used = ledger.used(first.server.objects.cached(core.RESOURCE_QUOTA, "few", "default"))
        ledger.stop()
        return str(used["secrets"])

    await first.ask("POST", f"{DEFAULT}/resourcequotas", quota)
    made = await asyncio.gather(*(second.ask("POST", f"{DEFAULT}/secrets", {"metadata": {"name": n}}) for n in "ab"))
    assert [each.status for each in made] == [201, 201]
    assert await used_after_a_restart() == "2"
    await second.ask("DELETE", f"{DEFAULT}/secrets")
    await clock.advance(KEPT_S + 1)
    assert await used_after_a_restart() == "0"


async def test_the_journal_names_the_authors_of_all_workers_and_checks_permissions(first, second, clock):
    await second.ask("POST", f"{DEFAULT}/configmaps", {"metadata": {"name": "mine"}})
    query = f"{CHANGES}?resource=configmaps&name=mine"
    # A response also has the store's revision, which the server's own writes raise at any time.
    changes = [orjson.loads((await worker.ask("GET", query)).body)["items"] for worker in (first, second)]
    assert changes[0] == changes[1]
    assert [change["user"] for change in changes[1]] == ["root"]
    assert (await second.ask("GET", query, user=ANN)).status == 403
    assert (await second.ask("GET", f"{CHANGES}?limit=x")).status == 400


async def test_workers_share_the_limit_of_events(first, second, clock):
    event = {"metadata": {"generateName": "e-"}, "involvedObject": {"namespace": "default"}}

    responses = [await worker.ask("POST", f"{DEFAULT}/events", event) for worker in (first, second) * 3]
    assert [each.status for each in responses] == [201] * 3 + [429] * 3


@pytest.mark.parametrize("name", ["old", "other"])
async def test_the_address_of_a_deleted_service_is_free_in_the_other_worker_at_once(
    first, second, clock, monkeypatch, name
):
    def service(name):
        return {"metadata": {"name": name}, "spec": {"clusterIP": "10.96.0.77", "ports": [{"port": 80}]}}

    delete = first.server.objects.delete

    async def delete_late(*arguments, **options):
        await clock.sleep(1)
        return await delete(*arguments, **options)

    assert (await first.ask("POST", f"{DEFAULT}/services", service("old"))).status == 201
    monkeypatch.setattr(first.server.objects, "delete", delete_late)
    await first.ask("DELETE", f"{DEFAULT}/services/old")
    creating = asyncio.ensure_future(second.ask("POST", f"{DEFAULT}/services", service(name)))
    for _ in range(20):  # each commit gives both workers time for their next step
        await first.ask("POST", f"{DEFAULT}/configmaps", {"metadata": {"generateName": "step-"}})
    assert not creating.done()
    await clock.advance(1)
    assert (await creating).status == 201
    assert (await first.ask("GET", "/apis/networking.k8s.io/v1/ipaddresses/10.96.0.77")).status == 200
    await second.ask("DELETE", f"{DEFAULT}/services/{name}")


async def test_each_worker_reports_the_requests_and_seats_of_the_whole_server(first, second, clock):
    def total(text, name, part):
        return sum(float(line.split()[-1]) for line in text.splitlines() if line.startswith(name) and part in line)

    for worker in (first, second, second):
        await worker.ask("GET", f"{DEFAULT}/limitranges")
    for worker in (first, second):
        text = (await worker.ask("GET", "/metrics")).body.decode()
        assert total(text, "apiserver_request_total", "limitranges") == 3
        assert total(text, "apiserver_storage_objects", '"namespaces"') == 4
        assert total(text, "apiserver_flowcontrol_nominal_limit_seats", "catch-all") == 13


async def test_only_the_first_worker_runs_loops_and_all_report_one_that_has_ended(first, second, clock):
    assert not second.guard._tasks and not second.server._tasks
    check = "/livez/poststarthook/crd-informer-synced"
    assert (await second.ask("GET", check)).status == 200
    ended = asyncio.create_task(asyncio.sleep(0), name="custom resource definitions")
    await ended
    first.guard._report_end(ended)
    assert (await second.ask("GET", check)).status == 500
    first.guard._worker_group.ended_loops = 0


async def test_a_worker_gets_a_kms_seed_from_another_while_the_plugin_is_down(first, second, clock):
    plugin = Plugin()
    seeds = [SharedSeeds(each.server.config.worker_group) for each in (first, second)]
    wrap = await SharingPlugin(plugin, "unix:a", seeds[0]).encrypt(b"seed")
    plugin.down = "no such socket"
    assert await SharingPlugin(plugin, "unix:a", seeds[1]).decrypt(wrap) == b"seed"
    with pytest.raises(PluginFailed, match="no such socket"):
        await SharingPlugin(plugin, "unix:other", seeds[1]).decrypt(wrap)
