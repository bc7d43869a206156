"""A supervisor of the first release goes on renewing certificates until its cluster is started again."""

import subprocess
import sys
import time

from kajitori.cluster.credentials.prepare import prepare
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, write_record


def renewal(root):
    command = (sys.executable, "-m", "kajitori.app.renewal", str(root))
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.split()


def test_renewal_returns_the_components_to_restart(tmp_path):
    layout, record = Layout(tmp_path), ClusterRecord(nodes=0)
    write_record(layout, record)
    prepare(layout, record, time.time() - 300 * 86400)
    assert renewal(tmp_path) == ["apiserver", "controllers"]
    assert renewal(tmp_path) == []
