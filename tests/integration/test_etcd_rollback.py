"""A real external etcd returns to an earlier copy of its data."""

import asyncio
import shutil

import pytest

from kajitori.api.errors import Expired
from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.api.meta import name_of
from kajitori.app.settings.external_etcd import describe_wrong_etcd
from kajitori.cluster.backup.data_loss import accept_data_loss
from kajitori.cluster.datadir.etcd_identity import read_identity
from kajitori.cluster.datadir.record import require_record
from kajitori.storage.factory import open_storage
from kajitori.storage.interface import Delete, Put, Unavailable
from tests.support.cluster.etcd_cluster import EtcdCluster
from tests.support.cluster.store_load import ApiProcess

pytestmark = [pytest.mark.slow, pytest.mark.needs("etcd")]


class SavedEtcd(EtcdCluster):
    def __init__(self, folder):
        super().__init__(folder / "etcd", 1)
        self._folder = folder

    async def copy(self, source, target):
        self.kill()
        shutil.rmtree(self._folder / target, ignore_errors=True)
        shutil.copytree(self._folder / source, self._folder / target, ignore=shutil.ignore_patterns("*.tmp"))
        self.start()
        await self._respond(self.url)

    async def swap(self, source, keeping):
        """Start on other data, and set the present data aside."""
        self.kill()
        (self._folder / "etcd").rename(self._folder / keeping)
        (self._folder / source).rename(self._folder / "etcd")
        self.start()
        await self._respond(self.url)


@pytest.fixture
def etcd(tmp_path):
    etcd = SavedEtcd(tmp_path)
    etcd.start()
    etcd.wait()
    yield etcd
    etcd.kill()


async def start_server(directory, etcd, request):
    server = ApiProcess(directory, etcd.url)
    request.addfinalizer(server.kill)
    client = server.client()
    server.start()
    await server.ready(client)
    return server, client


async def read_everything(etcd):
    store = await open_storage(etcd.url)
    try:
        return await store.scan("/")
    finally:
        await store.close()


async def make_other_cluster(etcd, directory, request):
    """It is ahead of the tested one, and its history is compacted, so that no revision gives it away."""
    other, client = await start_server(directory, etcd, request)
    other.kill()
    await client.close()
    store = await open_storage(etcd.url)
    await asyncio.gather(*(store.commit(Put("/filler", b"")) for _ in range(await store.revision() + 500)))
    await store.compact(await store.commit(Delete("/filler")))
    await store.close()


async def assert_rejected(server, etcd, said):
    """The running server stops, and no later one starts or changes anything."""
    layout = server.layout
    assert server.process.wait(120) == 1 and said in server.errors.read_text()
    before = (await read_everything(etcd), layout.journal.read_bytes())
    assert said in await describe_wrong_etcd(layout, require_record(layout), 60)
    layout.etcd_identity.unlink()  # earlier releases wrote none
    server.start()
    assert server.process.wait(120) == 1 and said in server.errors.read_text()
    assert (await read_everything(etcd), layout.journal.read_bytes()) == before


async def test_an_empty_etcd_is_not_served_and_the_right_one_is_again(etcd, tmp_path, request):
    await etcd.copy("etcd", "empty")
    server, client = await start_server(tmp_path / "server", etcd, request)
    await client.create(CONFIG_MAP, {"metadata": {"name": "kept"}}, "default")
    await etcd.swap("empty", keeping="right")
    await assert_rejected(server, etcd, "has no objects")
    await etcd.swap("right", keeping="empty")
    server.start()
    await server.ready(client)
    assert await client.get(CONFIG_MAP, "kept", "default")
    await client.close()


async def test_another_cluster_is_served_only_after_the_loss_is_accepted(etcd, tmp_path, request):
    await etcd.copy("etcd", "empty")
    await make_other_cluster(etcd, tmp_path / "other-server", request)
    await etcd.swap("empty", keeping="other")
    server, client = await start_server(tmp_path / "server", etcd, request)
    layout = server.layout
    await etcd.swap("other", keeping="right")
    await assert_rejected(server, etcd, "objects of another cluster")
    lost = read_identity(layout)
    accept_data_loss(layout, require_record(layout))
    server.start()
    await server.ready(client)
    assert list(layout.root.glob(f"before-restore.*/{layout.journal.name}"))
    assert "another cluster" in read_identity(layout).describe_problem(lost.uid)  # the acceptance was for one start
    await client.close()


@pytest.mark.parametrize("is_running", [True, False])
async def test_the_server_serves_the_restored_data_and_expires_old_watches(etcd, tmp_path, request, is_running):
    server, client = await start_server(tmp_path / "server", etcd, request)
    await etcd.copy("etcd", "saved")
    await server.ready(client)
    lost = await client.create(CONFIG_MAP, {"metadata": {"name": "lost"}}, "default")
    await client.list(CONFIG_MAP, "default")  # the server's watch may still be reconnecting
    if not is_running:
        server.process.terminate()
        assert server.process.wait(120) == 0
    await etcd.copy("saved", "etcd")
    if is_running:
        assert server.process.wait(120) == 1
        assert "has other data than before" in server.errors.read_text()
    server.start()
    await server.ready(client)
    fresh = await client.create(CONFIG_MAP, {"metadata": {"name": "fresh"}}, "default")
    assert [name_of(each) for each in (await client.list(CONFIG_MAP, "default")).items] == ["fresh"]
    old_version = lost["metadata"]["resourceVersion"]
    assert int(fresh["metadata"]["resourceVersion"]) > int(old_version)
    with pytest.raises(Expired):
        await anext(client.watch(CONFIG_MAP, "default", resource_version=old_version))
    await client.close()


async def test_other_servers_notice_new_revision_numbers_which_are_set_only_once(etcd):
    running, first, second = [await open_storage(etcd.url) for _ in range(3)]
    await running.commit(Put("/a", b""))
    events = running.watch("/", after=1)
    await anext(events)
    await first.skip_revisions(0, 1000)
    await second.skip_revisions(0, 2000)
    assert (await first.offset(), await second.offset()) == (1000, 1000)
    with pytest.raises(Unavailable, match="renumbered"):
        await anext(events)
    for store in (running, first, second):
        await store.close()
