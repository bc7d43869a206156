"""A cached certificate counts only for itself, while it is valid and its CA is trusted."""

import ssl
from contextlib import suppress

import pytest

from kajitori.api.errors import Unauthorized
from kajitori.apiserver.authn import pki
from kajitori.apiserver.authn.anchors import Anchors
from kajitori.apiserver.authn.front_proxy import STANDARD, FrontProxies
from kajitori.apiserver.authn.x509 import CertificateAuthenticator
from kajitori.apiserver.requests.interfaces import Credentials
from kajitori.kit.clock import VirtualClock
from tests.support.caches import assert_cache_agrees

NOW_S = VirtualClock().now()
CA, OTHER_CA = (pki.create_ca("ca", NOW_S) for _ in range(2))


def issue_chain(ca, name):
    return tuple(
        ssl.PEM_cert_to_DER_cert(each.certificate.decode()) for each in (pki.issue_client(ca, name, (), NOW_S), ca)
    )


@pytest.mark.parametrize("is_proxy", [False, True])
async def test_cache_agrees_when_one_input_changes(is_proxy):
    def create():
        clock = VirtualClock()
        trusted = [CA]
        anchors = Anchors(CA.certificate)
        verifier = (
            FrontProxies(anchors, ("proxy",), STANDARD, clock) if is_proxy else CertificateAuthenticator(clock, anchors)
        )

        def find_user(chain, ca, now_s, user):
            clock.step_wall_clock(now_s - clock.now())
            if ca is not trusted[-1]:
                trusted.append(ca)
                verifier.trust(Anchors(ca.certificate))
            if is_proxy:
                return verifier.user_of(Credentials(chain[0], "", chain, {"x-remote-user": user}))
            with suppress(Unauthorized):
                return verifier.authenticate(chain[0], chain)

        return lambda arguments: find_user(**arguments)

    base = {"chain": issue_chain(CA, "proxy"), "ca": CA, "now_s": NOW_S, "user": "ann"}
    invalid = [{"chain": issue_chain(OTHER_CA, "proxy")}, {"ca": OTHER_CA}, {"now_s": 0}, {"now_s": 2 * NOW_S}]
    others = [*invalid, {"chain": issue_chain(CA, "other")}, {"user": "bob"}]
    await assert_cache_agrees(create, base, [base | each for each in others])
    assert not any(create()(base | each) for each in invalid)
