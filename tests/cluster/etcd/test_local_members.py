"""The members of `kajitori test --etcd`."""

import pytest

from kajitori.api.errors import NotFound
from kajitori.cluster.etcd.local_members import local_members
from kajitori.kit.clock import SystemClock
from kajitori.kit.errors import CommandError
from kajitori.storage.interface import Put
from tests.support.programs import fake_programs


@pytest.mark.needs("etcd")
async def test_a_killed_member_starts_again_with_its_data(tmp_path, monkeypatch):
    from kajitori.cluster.etcd.local_members import _SETTINGS

    monkeypatch.setitem(_SETTINGS, "heartbeat-interval", 10)
    monkeypatch.setitem(_SETTINGS, "election-timeout", 100)
    monkeypatch.setenv("ETCD_NAME", "conflicts with the flag")
    async with local_members(tmp_path / "etcd", 1, SystemClock()) as members:
        await members.close_without_quorum()
        await members.storage.commit(Put("/a", b"1"))
        await members.start("etcd-1")
        await members.stop("etcd-1")
        await members.start_all()
        assert [each.key for each in (await members.storage.scan("/")).records] == ["/a"]
        assert members.path_handlers()
        for action in (members.start, members.stop):
            with pytest.raises(NotFound, match="choose from etcd-1"):
                await action("etcd-2")
    assert (tmp_path / "etcd").stat().st_mode & 0o777 == 0o700


@pytest.mark.parametrize(
    ("programs", "reason"), [({}, "not installed"), ({"etcd": "echo bad flag >&2"}, "does not start: .*bad flag")]
)
async def test_a_failed_start_is_explained(tmp_path, programs, reason):
    with fake_programs(tmp_path, programs), pytest.raises(CommandError, match=reason):
        async with local_members(tmp_path / "etcd", 2, SystemClock()):
            pass
