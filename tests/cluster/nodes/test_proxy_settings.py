"""The Service proxy's options, from the command line through the record to their effect."""

from pathlib import Path
from unittest import mock

import pytest

from kajitori.app.commands.options import UpOptions
from kajitori.app.commands.up import record_of
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, read_record, write_record
from kajitori.cluster.nodes.configurations import pod_network_config
from kajitori.cluster.nodes.proxy_settings import read_settings
from kajitori.kit.errors import CommandError
from kajitori.network.kernel.sysctl import ConnectionTracking
from tests.support.command_line import kajitori

GIVEN = ("--nodeport-addresses=192.0.2.0/24,198.51.100.0/24", "--conntrack-tcp-timeout-close-wait=30m")


def test_up_accepts_and_saves_proxy_flags(tmp_path: Path) -> None:
    def save(options: UpOptions, **_: object) -> None:
        write_record(Layout(tmp_path), record_of(options, read_record(Layout(tmp_path)) or ClusterRecord()))

    def up(*arguments: str) -> ClusterRecord:
        assert kajitori("up", "--data-dir", tmp_path, *arguments, fake=mock.Mock(up=save)) == 0
        found = read_record(Layout(tmp_path))
        assert found is not None
        return found

    twice = ("--nodeport-addresses", "192.0.2.0/24", "--nodeport-addresses=198.51.100.0/24")
    assert up(*twice, "--conntrack-tcp-timeout-close-wait=30m").proxy == GIVEN
    record = up()
    assert record.proxy == GIVEN
    assert pod_network_config(Layout(tmp_path), record, "node-1").tracking.close_wait_s == 1800
    assert up("--nodeport-addresses=").proxy == GIVEN[1:]


def test_defaults_match_upstream() -> None:
    found = read_settings(())
    assert found.ranges("10.89.0.1") == ()
    assert found.tracking == ConnectionTracking(
        max_a_core=32768, least=131072, established_s=86400, close_wait_s=3600, udp_s=0, udp_stream_s=0
    )


@pytest.mark.parametrize(
    ("option", "said"),
    [
        ("--nodeport-addresses=primary,192.0.2.0/24", "cannot be combined"),
        ("--nodeport-addresses=192.0.2.1", "192.0.2.1: must be a range"),
        ("--conntrack-udp-timeout=30", "must be a duration"),
    ],
)
def test_invalid_flag_gives_a_one_line_error(option: str, said: str) -> None:
    with pytest.raises(CommandError, match=said) as raised:
        read_settings((option,))
    assert option.partition("=")[0] in str(raised.value)
