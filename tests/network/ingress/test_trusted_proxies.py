"""The ConfigMap with the trusted proxies."""

import pytest

from kajitori.network.envoy.resources.proxies import TrustedProxies
from kajitori.network.ingress.trusted_proxies import read_trusted_proxies


def test_without_the_config_map_nobody_is_trusted():
    assert read_trusted_proxies(None) == read_trusted_proxies({}) == (TrustedProxies(), [])


def test_addresses_and_ranges_are_merged():
    data = {"forwarded-headers": "10.0.0.0/8, 10.0.0.7\nfd00::/8", "proxy-protocol": "192.0.2.7,192.0.2.7"}
    assert read_trusted_proxies({"data": data}) == (TrustedProxies(("10.0.0.0/8", "fd00::/8"), ("192.0.2.7/32",)), [])


def test_comments_are_skipped():
    text = "# 198.51.100.0/24\n192.0.2.7 # was 192.0.2.8\r\n\n#192.0.2.9"
    assert read_trusted_proxies({"data": {"proxy-protocol": text}}) == (TrustedProxies((), ("192.0.2.7/32",)), [])


@pytest.mark.parametrize(
    ("word", "reason"),
    [
        *((word, f"{word!r} is no address") for word in ("proxy.test", "//", "*", "fe80::1%eth0")),
        ("192.168.1.5/24", "192.168.1.5/24 has host bits set: write 192.168.1.5 for that address, or 192.168.1.0/24"),
    ],
)
def test_a_line_with_an_invalid_word_trusts_nobody_and_leaves_the_others(word, reason):
    data = {"proxy-protocol": f"192.0.2.7\n192.0.2.8 {word} 192.0.2.9", "use-it": "true"}
    proxies, (of_key, of_line) = read_trusted_proxies({"data": data})
    assert proxies == TrustedProxies(proxy_protocol=("192.0.2.7/32",))
    assert of_key.message.startswith("key use-it is ignored")
    assert of_line.message.startswith(f"proxy-protocol: line 2 is ignored, because {reason}")
