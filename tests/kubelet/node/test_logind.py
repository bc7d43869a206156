"""The calls to systemd-logind, after org.freedesktop.login1(5)."""

import json
import re

import pytest

from kajitori.kubelet.node.logind import Logind
from tests.support.doubles import write_files
from tests.support.programs import fake_programs


@pytest.mark.parametrize("grace_s", [5, 30])
async def test_the_delay_is_raised_only_if_needed_and_the_lock_is_taken_once(tmp_path, grace_s):
    logind = Logind(settings=(file := tmp_path / "run/conf.d/own"))
    programs = {"busctl": "echo t $((count < 3 ? 5 : 30))000000", "systemctl": "", "systemd-inhibit": "read _"}
    with fake_programs(tmp_path, programs) as calls:
        await logind.delay(grace_s)
        await logind.delay(grace_s)
        await logind.release()
        assert re.fullmatch("busctl --system get-property .* InhibitDelayMaxUSec", calls()[0])
        assert re.fullmatch("systemd-inhibit --what=shutdown --mode=delay --who=kajitori --why=.* cat", calls()[-1])
        assert len(calls()) == (2 if grace_s == 5 else 5)
        if grace_s == 30:
            assert (file.read_text(), calls()[1]) == (
                "[Login]\nInhibitDelayMaxSec=30\n",
                "systemctl kill --signal=HUP systemd-logind.service",
            )
        await logind.remove_settings()
    assert not file.parent.exists()


async def test_without_logind_the_delay_fails_and_the_settings_can_still_be_removed(tmp_path):
    logind = Logind(settings=write_files(tmp_path, {"own": "", "99-kajitori.conf": ""}) / "own")
    with fake_programs(tmp_path, {"busctl": "echo error 1; exit 1", "systemctl": "exit 1"}):
        with pytest.raises(OSError, match="error 1"):
            await logind.delay(1)
        await logind.remove_settings()
    assert [path.name for path in tmp_path.iterdir()] == ["bin"]


async def test_a_shutdown_and_its_cancellation_are_announced(tmp_path):
    lines = "\n".join(
        json.dumps({"member": "PrepareForShutdown", "payload": {"data": [each]}}) for each in (True, False)
    )
    with fake_programs(tmp_path, {"busctl": f"echo 'Monitoring\n{lines}'"}) as calls:
        found = Logind("own").announcements()
        assert [await anext(found), await anext(found)] == [True, False]
        with pytest.raises(OSError, match="exited"):
            await anext(found)
    assert calls()[0].startswith("busctl --address=own monitor --json=short --match=type='signal'")
