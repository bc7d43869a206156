import pytest

from kajitori.app.components.apiserver_links import fingerprint
from kajitori.app.settings.apiserver_processes import check_processes
from kajitori.cluster.datadir.flags import Flags
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.errors import CommandError


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"store": "memory"}, "cannot share `--store memory`"),
        ({"apiserver": ("--max-requests-inflight=1", "--max-mutating-requests-inflight=1")}, "allow only 2"),
    ],
)
def test_options_that_need_a_single_process_are_rejected(options, message):
    check_processes(ClusterRecord(**options))
    with pytest.raises(CommandError, match=message):
        check_processes(ClusterRecord(apiserver_processes=3, **options))


@pytest.mark.parametrize("reloads", ["true", "false"])
def test_workers_must_agree_on_encryption_keys_unless_they_reload_them(tmp_path, reloads):
    path = tmp_path / "keys.yaml"
    flags = Flags((f"--encryption-provider-config={path}", f"--encryption-provider-config-automatic-reload={reloads}"))
    path.write_text("old")
    before = fingerprint(flags)
    path.write_text("new")
    assert (fingerprint(flags) == before) == (reloads == "true")
