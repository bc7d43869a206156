"""Every component that trusts a user's CA bundle reads the same CAs from it."""

import ssl

import pytest

from kajitori.apiserver.authn.anchors import Anchors
from kajitori.client.server_certificates.certificate import read_bundle
from kajitori.kit.clock import SystemClock
from kajitori.network.envoy.resources.certificates import read_ca_bundle
from kajitori.serving.client_certificates import ClientVerifier, read_caller
from tools.harness.certificate_forms import ca
from tools.harness.openssl_forms import make

TRUSTS = {
    "servers": lambda bundle, pem: read_bundle(pem)[0] in read_bundle(bundle),
    "API clients": lambda bundle, pem: ClientVerifier(SystemClock(), Anchors(bundle).pem, read_caller).identify(
        (ssl.PEM_cert_to_DER_cert(pem.decode()),)
    ),
    "Ingress clients": lambda bundle, pem: pem.decode() in read_ca_bundle(bundle),
}
pytestmark = pytest.mark.parametrize("trusts", TRUSTS.values(), ids=TRUSTS)


def test_a_ca_that_is_commented_out_is_not_trusted(trusts):
    retired, current = ca().pem, ca().pem
    bundle = b"# " + retired + current
    assert trusts(bundle, current) and not trusts(bundle, retired)


@pytest.mark.needs("openssl")
@pytest.mark.filterwarnings("ignore:Parsed a .*serial number")
def test_a_ca_with_the_serial_number_0_is_trusted(trusts):
    """The upper bound of `cryptography` in pyproject.toml may be raised as long as this passes."""
    bundle = make(ca_flags="-newkey ed25519 -set_serial 0").bundle
    assert trusts(bundle, bundle)
