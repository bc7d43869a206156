"""The ConfigMap with the trusted proxies."""

import pytest

from kajitori.network.envoy.resources.proxies import TrustedProxies
from kajitori.network.ingress.trusted_proxies import read_trusted_proxies


def test_without_the_config_map_nobody_is_trusted():
    assert read_trusted_proxies(None) == read_trusted_proxies({}) == (TrustedProxies(), [])


def test_addresses_and_ranges_are_merged():
    data = {"forwarded-headers": "10.0.0.0/8, 10.0.0.7\nfd00::/8", "proxy-protocol": "192.0.2.7,192.0.2.7"}
    assert read_trusted_proxies({"data": data}) == (TrustedProxies(("10.0.0.0/8", "fd00::/8"), ("192.0.2.7/32",)), [])


@pytest.mark.parametrize("entry", ["proxy.test", "10.0.0.7/8", "*", "fe80::1%eth0"])
def test_an_invalid_entry_trusts_nobody_and_leaves_the_others(entry):
    proxies, notices = read_trusted_proxies({"data": {"proxy-protocol": f"{entry} 192.0.2.7", "use-it": "true"}})
    assert proxies == TrustedProxies(proxy_protocol=("192.0.2.7/32",))
    assert [notice.message.partition(" is ignored")[0] for notice in notices] == [
        "key use-it",
        f"proxy-protocol: {entry!r}",
    ]
