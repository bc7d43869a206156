"""Every port judges a client's certificate as upstream does. `./run compare clients` checks the recorded verdicts."""

import asyncio
import ssl
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest
from cryptography import x509

from kajitori.api.values.pem import certificate_blocks
from kajitori.apiserver.authn import pki
from kajitori.cluster.credentials.prepare import prepare
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.clock import SystemClock, VirtualClock
from kajitori.kubelet.server.access import Access, server_context
from kajitori.kubelet.server.server import NodeServer
from kajitori.serving import client_certificates
from kajitori.serving.certified_callers import CertifiedCallers
from kajitori.serving.client_certificates import REJECTED_S, ClientVerifier, read_caller
from kajitori.serving.handshake import admit_any_certificate
from tools.compare.clients import ask_kubelet, find_api_surprises
from tools.compare.peers.command import start_kajitori
from tools.harness.certificate_forms import ca, issue
from tools.harness.client_forms import bundle_of_all, client_forms
from tools.harness.fakes.node import fake_node

needs_hook = pytest.mark.skipif(
    not admit_any_certificate(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)), reason="OpenSSL's own rules apply too"
)


def chain_of(form):
    return tuple(certificate_blocks(b"".join(each.pem for each in form.setup.chain)))


def test_every_form_gets_upstreams_verdict():
    users = ClientVerifier(SystemClock(), bundle_of_all(), read_caller)
    for name, form in client_forms().items():
        caller = users.identify(chain_of(form))
        assert (caller and (caller.name, caller.groups)) == ((form.user, form.groups) if form.user else None), name


def with_policy(oid):
    return x509.CertificatePolicies([x509.PolicyInformation(x509.ObjectIdentifier(oid), None)])


# The policy 1.2.3 is mapped to 1.2.4.
MAPPING = x509.UnrecognizedExtension(x509.ExtensionOID.POLICY_MAPPINGS, bytes.fromhex("300a300806022a0306022a04"))


@pytest.mark.parametrize(
    ("required_from", "of_ca", "of_user", "is_accepted"),
    [
        (0, [], [with_policy("1.2.3")], True),
        (0, [], [with_policy("1.2.4")], False),
        (0, [MAPPING], [with_policy("1.2.3")], False),
        (1, [], [], False),
        (2, [], [], True),
    ],
)
def test_a_ca_may_require_its_policy(required_from, of_ca, of_user, is_accepted):
    root = ca()
    middle = ca(with_policy("1.2.3"), x509.PolicyConstraints(required_from, None), *of_ca, name="middle", by=root)
    chain = tuple(certificate_blocks(issue("alice", middle, *of_user).pem + middle.pem))
    assert bool(ClientVerifier(SystemClock(), root.pem, read_caller).identify(chain)) == is_accepted


@needs_hook
@pytest.mark.slow
def test_the_api_server_gives_users_and_front_proxies_upstreams_verdict():
    assert list(find_api_surprises(start_kajitori)) == []


@needs_hook
async def test_the_kubelets_port_gives_upstreams_verdict(tmp_path):
    own = pki.create_ca("node", time.time())
    pair, bundle = tmp_path / "pair", tmp_path / "bundle"
    pair.write_bytes(own.certificate + own.key)
    bundle.write_bytes(bundle_of_all())
    async with fake_node() as node:
        node.kubelet.config = replace(node.kubelet.config, client_ca=bundle)
        kubelet = NodeServer(node.kubelet, SystemClock())
        kubelet._access = Access(Mock(create=AsyncMock(return_value={"status": {"allowed": False}})), node.clock, "a")
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
        tls = server_context(pair, pair, bundle)
        async with await asyncio.start_server(kubelet._connection, "127.0.0.1", 0, ssl=tls) as server:
            port = server.sockets[0].getsockname()[1]
            found = {name: await asyncio.to_thread(ask_kubelet, form, port) for name, form in client_forms().items()}
    assert found == {name: form.user for name, form in client_forms().items()}


def test_of_a_clusters_own_certificates_only_those_for_clients_authenticate(tmp_path):
    layout = Layout(tmp_path)
    prepare(layout, ClusterRecord(store="etcd"), time.time())
    issued = {
        file.relative_to(layout.pki).with_suffix("").as_posix(): certificate_blocks(file.read_bytes())[0]
        for file in layout.pki.rglob("*.crt")
    }
    assert {"apiserver", "etcd/ca"} < issued.keys()

    def accepted_by(ca):
        verifier = ClientVerifier(SystemClock(), (layout.pki / f"{ca}.crt").read_bytes(), read_caller)
        # Whoever has the CA's own key can sign any certificate.
        return {name for name, der in issued.items() if verifier.identify((der, *issued.values()))} - {ca}

    identities = {name for name in issued if name.startswith("identities/") and "serving" not in name}
    assert accepted_by("ca") == {"apiserver-kubelet-client", *identities}
    assert accepted_by("front-proxy-ca") == {"front-proxy-client"}


def test_an_open_connection_loses_its_user_with_the_ca(tmp_path):
    form = client_forms()["no extensions"]
    connection = Mock(getpeercert=lambda **_: chain_of(form)[0], get_unverified_chain=lambda: chain_of(form))
    bundle = tmp_path / "ca.crt"
    bundle.write_bytes(form.setup.bundle)
    callers = CertifiedCallers.trusting(SystemClock(), bundle)
    assert callers.identify(connection).name == "ann"
    bundle.write_bytes(client_forms()["Ed25519"].setup.bundle)
    assert callers.identify(connection) is None


async def test_a_rejected_chain_is_verified_once_a_second(monkeypatch):
    verify = Mock(wraps=client_certificates.verify_client)
    monkeypatch.setattr(client_certificates, "verify_client", verify)
    clock = VirtualClock()
    verifier = ClientVerifier(clock, b"", read_caller)
    for expected_calls in (1, 2):
        for _ in range(3):
            assert verifier.identify(chain_of(client_forms()["self-signed"])) is None
        assert verify.call_count == expected_calls
        await clock.advance(2 * REJECTED_S)


def test_a_bundle_that_is_being_replaced_leaves_the_earlier_cas_in_force(tmp_path):
    form = client_forms()["no extensions"]
    connection = Mock(getpeercert=lambda **_: chain_of(form)[0], get_unverified_chain=lambda: chain_of(form))
    bundle = tmp_path / "ca.crt"
    callers = CertifiedCallers.trusting(SystemClock(), bundle)
    assert callers.identify(connection) is None
    for content in (form.setup.bundle, b"", form.setup.bundle[:100]):
        bundle.write_bytes(content)
        assert callers.identify(connection).name == "ann"
