"""An update checks the endpoints that it adds or changes, wherever they are, and no others."""

from importlib import import_module
from unittest.mock import Mock

import pytest

from kajitori.api.errors import BadRequest, Invalid
from kajitori.api.kinds.core import ENDPOINTS
from kajitori.api.kinds.discovery import ENDPOINT_SLICE
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.cluster import ControlPlane

IPS = [f"10.0.0.{number}" for number in range(1, 41)]


def make_slice(ips):
    return {"metadata": {"name": "web"}, "addressType": "IPv4", "endpoints": [{"addresses": [ip]} for ip in ips]}


def make_endpoints(ips):
    return {
        "metadata": {"name": "web"},
        "subsets": [{"addresses": [{"ip": ip} for ip in ips], "ports": [{"port": 80}]}],
    }


@pytest.mark.parametrize(("resource", "make"), [(ENDPOINT_SLICE, make_slice), (ENDPOINTS, make_endpoints)])
async def test_only_new_entries_are_checked_although_all_others_move(resource, make, monkeypatch):
    async with ControlPlane(VirtualClock()) as plane:
        stored = await plane.client.create(resource, make(IPS), "default")

        async def put_first(ip):
            await plane.client.update(resource, make([ip, *IPS]) | {"metadata": stored["metadata"]})

        with pytest.raises(Invalid, match="loopback"):
            await put_first("127.0.0.1")
        with pytest.raises(BadRequest, match="cannot unmarshal"):
            await put_first(7)
        services = import_module("kajitori.api.validation.services")  # the package has only a deferred stand-in
        monkeypatch.setattr(services, "_usable_address", checked := Mock(wraps=services._usable_address))
        await put_first("10.0.1.1")
        assert {call.args[1] for call in checked.call_args_list} == {"10.0.1.1"}
