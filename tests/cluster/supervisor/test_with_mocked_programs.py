"""The supervisor's helpers, when their programs fail."""

import asyncio
import sys
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock, call

import pytest

from kajitori.cluster.certificates import renewal
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.supervisor import first_start
from kajitori.cluster.supervisor.first_start import SHARED, import_shared
from kajitori.cluster.supervisor.renewal_schedule import TRIED_AGAIN_S, renew_in_process
from tests.support.doubles import stub


@pytest.mark.parametrize(("errors", "reason"), [(b"odd\xff\n", "odd"), (b"", "exit code 3")])
async def test_a_failed_renewal_is_logged_and_retried(monkeypatch, tmp_path, caplog, errors, reason):
    run = stub(
        monkeypatch,
        asyncio,
        "create_subprocess_exec",
        Mock(returncode=3, communicate=AsyncMock(return_value=(b"", errors))),
    )
    assert await renew_in_process(Layout(tmp_path), SimpleNamespace(now=lambda: 7), None) == 7 + TRIED_AGAIN_S
    assert reason in caplog.text and run.call_args.args[-2:] == (renewal.__name__, str(tmp_path))


def test_a_renewal_without_a_cluster_exits_with_the_reason(monkeypatch, tmp_path):
    monkeypatch.setattr(sys, "argv", ["renewal", str(tmp_path)])
    with pytest.raises(SystemExit, match=f"no cluster in {tmp_path}"):
        renewal.main()


def test_a_broken_shared_module_does_not_stop_the_supervisor(monkeypatch):
    monkeypatch.setattr(first_start, "importlib", importer := Mock(import_module=Mock(side_effect=[None, ImportError])))
    monkeypatch.setattr(first_start, "gc", collector := Mock())
    import_shared()
    assert importer.import_module.mock_calls == list(map(call, SHARED[:2])) and collector.freeze.called
