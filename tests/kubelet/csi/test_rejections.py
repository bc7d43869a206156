"""Registrations and Secrets that cannot be used."""

from pathlib import Path
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.errors import Forbidden
from kajitori.api.kinds.core import SECRET
from kajitori.client.interface import Disconnected
from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.csi import drivers
from kajitori.kubelet.csi.drivers import DriverMissing, Drivers
from kajitori.kubelet.csi.requests import secrets, takes_fs_group
from kajitori.kubelet.plugins.interface import Plugin, PluginRejected
from kajitori.kubelet.volumes.payload import MissingPart
from tests.support.doubles import stub


def status_error(code):
    error = Forbidden("odd")
    error.code = code
    return error


@pytest.mark.parametrize(
    ("versions", "error", "reason"),
    [
        ((), None, "are: none"),
        (("0.3", "2.0"), None, "0.3, 2.0"),
        (("1.0",), status_error(403), "odd"),
        (("1.0",), status_error(422), "odd"),
        (("1.0",), status_error(500), ""),
        (("0.3", "v1.0"), Disconnected("away"), ""),
    ],
)
async def test_a_driver_is_rejected_only_for_what_a_retry_cannot_fix(monkeypatch, versions, error, reason):
    stub(monkeypatch, drivers, "CsiClient", client := AsyncMock())
    stub(monkeypatch, drivers, "NodeInfoWriter", Mock(install=AsyncMock(side_effect=error)))
    found, plugin = (
        Drivers(None, None, VirtualClock(), "node", Mock()),
        Plugin("CSIPlugin", "disk", versions, None, Path("a")),
    )
    if reason:
        with pytest.raises(PluginRejected, match=reason):
            await found.register(plugin)
        with pytest.raises(DriverMissing, match="disk"):
            found.client("disk")
    else:
        await found.register(plugin)
        assert found.client("disk") is client


@pytest.mark.parametrize(("persistent", "namespace"), [(True, "other"), (False, "shop")])
@pytest.mark.parametrize(("response", "reason"), [(status_error(403), "odd"), ({"data": {"a": "/w=="}}, "UTF-8")])
async def test_an_inline_volume_reads_secrets_only_in_its_pods_namespace(persistent, namespace, response, reason):
    use = SimpleNamespace(
        persistent=persistent,
        pod={"metadata": {"namespace": "shop"}},
        source={"nodeRef": {"name": "s", "namespace": "other"}},
    )
    with pytest.raises(MissingPart, match=f"fetching NodeRef {namespace}/s failed: .*{reason}"):
        await secrets(client := Mock(get=AsyncMock(side_effect=[response])), use, "nodeRef")
    client.get.assert_called_once_with(SECRET, "s", namespace)


@pytest.mark.parametrize(
    ("policy", "fs_type", "modes", "expected"),
    [
        (None, "xfs", [], True),
        (None, "xfs", ["ReadWriteOncePod"], True),
        (None, "", [], False),
        (None, "xfs", ["ReadWriteMany"], False),
        ("File", "", ["ReadWriteMany"], True),
        ("None", "xfs", [], False),
    ],
)
@pytest.mark.parametrize("is_block", [False, True])
def test_ownership_changes_follow_the_fs_group_policy(policy, fs_type, modes, expected, is_block):
    use = SimpleNamespace(is_block=is_block, spec={"accessModes": modes}, source={"fsType": fs_type})
    assert takes_fs_group(use, {"fsGroupPolicy": policy}) == (expected and not is_block)
