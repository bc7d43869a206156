import json

from cryptography.hazmat.primitives.asymmetric import ec

from kajitori.network.envoy.process.validation import static_bootstrap
from tests.support.network.ingresses import compiled, ingress, key_pair, tls_secret


def test_validation_config_has_each_route_once_for_any_number_of_certificates() -> None:
    """It would otherwise grow with their product, beyond the node's memory."""
    hosts = [f"h{number}.test" for number in range(5)]
    key = ec.generate_private_key(ec.SECP256R1())
    secrets = tuple(tls_secret(host, *key_pair(key, host)) for host in hosts)
    ingresses = [ingress(host, "/", host=host, tls=[{"hosts": [host], "secretName": host}]) for host in hosts]
    resources = compiled(*ingresses, secrets=secrets)
    assert len(resources.certificates) == len(hosts)
    tried = json.dumps(static_bootstrap(resources, {"name": "fallback"}))
    assert tried.count('"domains": ["h3.test"]') == 1
