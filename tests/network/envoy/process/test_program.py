"""Finding Envoy, and the requests to its administration interface."""

import asyncio
from types import SimpleNamespace
from unittest.mock import Mock, call

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.kit.http_parser import BadMessage
from kajitori.network.envoy.process import admin, program
from kajitori.network.envoy.process.admin import Admin
from kajitori.network.envoy.process.program import find_envoy
from kajitori.network.errors import NetworkError
from tests.support.doubles import stub


@pytest.fixture
def installed(tmp_path, monkeypatch):
    (tmp_path / "envoy").touch(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(program, "importlib", Mock(**{"util.find_spec.return_value": None}))
    return tmp_path / "envoy"


@pytest.mark.parametrize("chosen", ["", "envoy", "{}"])
def test_envoy_is_found_by_name_or_absolute_path_while_it_exists(installed, monkeypatch, chosen):
    monkeypatch.setenv("KAJITORI_ENVOY", chosen.format(installed))
    assert find_envoy() == installed
    installed.unlink()
    with pytest.raises(NetworkError, match="KAJITORI_ENVOY" if chosen else r"not installed.*node"):
        find_envoy()


def test_a_relative_path_would_mean_another_file_for_the_agent(installed, monkeypatch):
    monkeypatch.setenv("KAJITORI_ENVOY", "./envoy")
    with pytest.raises(NetworkError, match="absolute"):
        find_envoy()


@pytest.fixture
def fetch(monkeypatch):
    stub(monkeypatch, asyncio, "open_unix_connection", "connection")
    return stub(
        monkeypatch,
        admin,
        "fetch",
        SimpleNamespace(
            status=200, is_complete=True, body=b"http.a: 2\nhttp.admin.a: 1\nhttp.\xff: b: 3\nlistener.a: 4"
        ),
    )


@pytest.mark.parametrize(
    ("ask", "method", "paths", "result"),
    [
        (
            Admin.metrics,
            "GET",
            ["/stats/prometheus?usedonly"],
            "http.a: 2\nhttp.admin.a: 1\nhttp.\ufffd: b: 3\nlistener.a: 4",
        ),
        (Admin.reopen_logs, "POST", ["/reopen_logs"], None),
        (Admin.drain, "POST", ["/healthcheck/fail", "/drain_listeners"], None),
        (Admin.connections, "GET", ["/stats?filter=downstream_cx_active"], 5),
        (Admin.is_ready, "GET", ["/ready"], True),
    ],
)
async def test_requests_follow_envoys_reference(fetch, tmp_path, ask, method, paths, result):
    assert await ask(Admin(tmp_path, VirtualClock())) == result
    assert fetch.call_args_list == [call("connection", method, "admin", path, 2**26) for path in paths]


@pytest.mark.parametrize(
    ("response", "reason"),
    [
        (BadMessage("odd"), "odd"),
        (SimpleNamespace(is_complete=False), "too long"),
        (SimpleNamespace(is_complete=True, status=503, body=b""), "503"),
    ],
)
async def test_a_bad_response_is_an_error(fetch, tmp_path, response, reason):
    fetch.side_effect = [response] * 2
    assert not await Admin(tmp_path, VirtualClock()).is_ready()
    with pytest.raises(NetworkError, match=reason):
        await Admin(tmp_path, VirtualClock()).metrics()
