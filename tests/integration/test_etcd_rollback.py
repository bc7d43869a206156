"""A real external etcd returns to an earlier copy of its data."""

import shutil

import pytest

from kajitori.api.errors import Expired
from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.api.meta import name_of
from kajitori.storage.factory import open_storage
from kajitori.storage.interface import Put, Unavailable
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


@pytest.fixture
def etcd(tmp_path):
    etcd = SavedEtcd(tmp_path)
    etcd.start()
    etcd.wait()
    yield etcd
    etcd.kill()


@pytest.mark.parametrize("is_running", [True, False])
async def test_the_server_serves_the_restored_data_and_expires_old_watches(etcd, tmp_path, request, is_running):
    await etcd.copy("etcd", "saved")
    server = ApiProcess(tmp_path / "server", etcd.url)
    request.addfinalizer(server.kill)
    client = server.client()
    server.start()
    await server.ready(client)
    lost = await client.create(CONFIG_MAP, {"metadata": {"name": "lost"}}, "default")
    if not is_running:
        server.kill()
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
