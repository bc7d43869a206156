"""The addresses that the status of an Ingress shows."""

from kajitori.network.ingress.status import has_status, wanted_status
from kajitori.network.podnet.machine_address import first_address


def test_first_global_address_is_used() -> None:
    link = {"addr_info": [{"local": "127.0.0.2", "scope": "host"}, {"local": "192.0.2.5", "scope": "global"}]}
    assert first_address([{}, link]) == "192.0.2.5"
    assert first_address([]) == ""


def test_a_status_is_compared_by_its_addresses() -> None:
    written = {"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.5", "ports": []}]}}}
    assert has_status(written, wanted_status(["192.0.2.5"]))
    assert not has_status({}, wanted_status(["192.0.2.5"]))
