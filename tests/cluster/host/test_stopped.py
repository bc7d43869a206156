"""Which stopped component keeps a machine's API server from responding."""

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.etcd.member import remember_members
from kajitori.cluster.host.stopped import Stoppable, stopped_api
from kajitori.kit.files import replace_file


@pytest.mark.parametrize(
    ("stopped", "others", "expected"),
    [
        ([], [], ""),
        (["etcd", "apiserver"], [], "etcd"),
        (["etcd"], ["10.0.0.2:2379", "10.0.0.3:2379"], ""),
        (["etcd", "apiserver"], ["10.0.0.2:2379", "10.0.0.3:2379"], "apiserver"),
    ],
)
def test_the_api_server_continues_with_the_members_of_other_servers(tmp_path, stopped, others, expected):
    layout = Layout(tmp_path)
    layout.etcd.members.parent.mkdir(parents=True, exist_ok=True)
    remember_members(layout, others)
    for name in stopped:
        request = layout.stop_request(Stoppable(name, name).key)
        request.parent.mkdir(parents=True, exist_ok=True)
        replace_file(request, b"")
    assert stopped_api(layout) == expected
