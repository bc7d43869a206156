"""Only Envoy's metrics are passed on, and only its own processes are found."""

import subprocess
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.kit.exposition import TEXT
from kajitori.kit.http_messages import Request, Response
from kajitori.kit.process_identity import identify
from kajitori.network.envoy.process.metrics_port import EnvoyMetrics
from kajitori.network.envoy.process.pid_record import without_directory


async def test_no_other_page_of_the_admin_interface_is_served():
    port = EnvoyMetrics(
        Mock(metrics=AsyncMock(side_effect=["up 1", OSError("down")])), VirtualClock(), lambda: None, "a"
    )
    good, bad, other = [
        await port.respond(Request("GET", path, {}, ())) for path in ("/metrics", "/metrics", "/config_dump")
    ]
    assert (good, bad.status, other.status) == (Response(b"up 1\n", TEXT), 503, 404) and b"down" in bad.body


@pytest.mark.parametrize("word", ["--disable-hot-restart", "another program"])
def test_an_envoy_is_found_after_its_directory_was_deleted(tmp_path, word):
    with subprocess.Popen(
        ["/bin/sh", "-c", "echo; read _", word], cwd=tmp_path, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as process:
        process.stdout.readline()
        own = identify(process.pid)
        assert without_directory(tmp_path) == []
        tmp_path.rmdir()
        assert without_directory(tmp_path) == [own] * word.startswith("--")
        assert [own.runs(Path(each)) for each in ("/bin/sh", "/bin/cat", "/none")] == [True, False, False]
