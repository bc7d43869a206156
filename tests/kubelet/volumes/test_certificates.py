"""Projected trust bundles and pod certificates, with a node's permissions on a complete API server."""

from contextlib import asynccontextmanager
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from kajitori.api.kinds.certificates import CLUSTER_TRUST_BUNDLE, POD_CERTIFICATE_REQUEST
from kajitori.api.kinds.core import POD, SERVICE_ACCOUNT
from kajitori.api.meta import uid_of
from kajitori.api.served import served
from kajitori.client.cache import Cache
from kajitori.client.interface import Disconnected
from kajitori.kit import threads
from kajitori.kubelet.volumes import pod_certificates
from kajitori.kubelet.volumes.content import Contents
from kajitori.kubelet.volumes.payload import MissingPart
from kajitori.kubelet.volumes.pod_certificates import PodCertificates
from kajitori.kubelet.volumes.trust_bundles import TrustBundles
from kajitori.testing.simulated import simulated_cluster
from tests.support.signer import GATES, SIGNER, bundle, certificate, decision, issued, projecting_pod

PATHS = {"credentialBundlePath": "both", "keyPath": "key", "certificateChainPath": "chain"}


@asynccontextmanager
async def node_with(source, version="1.36", account=None):
    threads.EXECUTOR.set(threads.InlineExecutor())
    async with simulated_cluster(1, 600, GATES, kubernetes_version=version) as cluster:
        client, clock = cluster.client_of("system:node:simulated-1", "system:nodes"), cluster.clock
        cache, woken, events = Cache(client, clock), [], []
        cluster.start(cache.run())
        certificates = PodCertificates(
            client, cache, clock, "simulated-1", woken.append, lambda pod, reason, message: events.append(reason)
        )
        contents = Contents(None, clock, TrustBundles(cache, clock, woken.append), certificates)
        pod = projecting_pod(source)
        if account:
            await cluster.client.create(SERVICE_ACCOUNT, {"metadata": {"name": account, "namespace": "default"}})
            pod["spec"]["serviceAccountName"] = account
        pod = await cluster.client.create(POD, pod)
        requests = served(POD_CERTIFICATE_REQUEST)

        async def files():
            payload = await contents.payload(pod, pod["spec"]["volumes"][0], None)
            return {path: file.content for path, file in payload.items()}

        async def pending():
            await cluster.advance(1)
            return [each for each in (await cluster.client.list(requests)).items if not each["status"]]

        async def decide(status=issued):
            (request,) = await pending()
            await cluster.client.update(
                requests, request | {"status": status(request, clock.now())}, subresource="status"
            )
            await cluster.advance(1)
            return request

        try:
            yield SimpleNamespace(
                cluster=cluster,
                files=files,
                pending=pending,
                decide=decide,
                woken=woken,
                events=events,
                forget=lambda: contents.forget(uid_of(pod)),
            )
        finally:
            certificates.close()


def pod_certificate(key_type="ED25519", **more):
    return {"podCertificate": {"signerName": SIGNER, "keyType": key_type, **PATHS, **more}}


async def begin(node):
    with pytest.raises(MissingPart, match="not issued yet"):
        await node.files()


@pytest.mark.sweep
@pytest.mark.parametrize(
    ("key_type", "version"),
    [("ED25519", "1.36"), ("ECDSAP521", "1.36"), ("ECDSAP256", "1.35"), ("RSA3072", "1.35")],
)
async def test_the_files_have_the_issued_certificate_and_its_key(key_type, version):
    async with node_with(pod_certificate(key_type, userAnnotations={"example.com/a": "b"}), version) as node:
        await begin(node)
        request = await node.decide()
        assert request["spec"]["unverifiedUserAnnotations"] == {"example.com/a": "b"}
        assert bool(request["spec"].get("stubPKCS10Request")) == (version == "1.36")
        files = await node.files()
        assert files["both"] == files["key"] + files["chain"] and node.woken
        key = load_pem_private_key(files["key"], None, unsafe_skip_rsa_key_validation=True)
        assert x509.load_pem_x509_certificate(files["chain"]).public_key() == key.public_key()


async def test_the_request_names_the_pods_service_account():
    async with node_with(pod_certificate(), account="shop") as node:
        await begin(node)
        assert [each["spec"]["serviceAccountName"] for each in await node.pending()] == ["shop"]


async def test_a_certificate_stays_until_a_late_signer_refreshes_it():
    async with node_with(pod_certificate()) as node:
        await begin(node)
        await node.decide()
        first = await node.files()
        await node.cluster.advance(minutes=29)
        assert await node.pending() == []
        await node.cluster.advance(minutes=32)  # the cleaner deletes a request, and the node makes another
        assert await node.files() == first
        assert node.events == ["CertificateOverdueForRefresh", "CertificateExpired"]
        await node.decide()
        assert (await node.files())["key"] != first["key"]
        node.forget()
        await node.cluster.advance(minutes=40)
        assert await node.pending() == [] and len(node.events) == 2


async def test_a_denial_is_final():
    async with node_with(pod_certificate()) as node:
        await begin(node)
        await node.decide(lambda request, now_s: decision("Denied", now_s))
        await node.cluster.advance(minutes=20)
        with pytest.raises(MissingPart, match='permanently denied: reason="Test"'):
            await node.files()
        assert node.events == ["Denied"] and await node.pending() == []


async def test_a_file_follows_the_selected_bundles_and_has_each_certificate_once():
    source = {"signerName": SIGNER, "labelSelector": {"matchLabels": {"live": "yes"}}, "path": "ca"}
    one, two, other = map(certificate, ("one", "two", "other"))

    async with node_with({"clusterTrustBundle": source}) as node:
        client = node.cluster.client
        await client.create(CLUSTER_TRUST_BUNDLE, bundle("unlabelled", other, SIGNER))
        await client.create(CLUSTER_TRUST_BUNDLE, bundle("unsigned", other, live="yes"))
        with pytest.raises(MissingPart, match="matched zero ClusterTrustBundles"):
            await node.files()
        assert not node.woken
        await client.create(CLUSTER_TRUST_BUNDLE, bundle("a", f"a comment\n{one}", SIGNER, live="yes"))
        await node.cluster.advance(1)
        assert node.woken and await node.files() == {"ca": one.encode()}
        await client.create(CLUSTER_TRUST_BUNDLE, bundle("b", one + two, SIGNER, live="yes"))
        await node.cluster.advance(1)
        assert (await node.files())["ca"].decode() in (one + two, two + one)


async def test_an_optional_bundle_that_is_missing_is_an_empty_file():
    async with node_with({"clusterTrustBundle": {"name": "a", "optional": True, "path": "ca"}}) as node:
        assert await node.files() == {"ca": b""}


async def test_trust_bundles_are_watched_only_while_a_pod_needs_them():
    informer = Mock(synced=AsyncMock(), **{"list.return_value": []})
    cache = Mock(**{"informer.return_value": informer})
    async with node_with(pod_certificate()) as node:
        bundles = TrustBundles(cache, node.cluster.clock, Mock())
        for count in (1, 2):
            for pod in "ab":
                await bundles.anchors(pod, {"name": "ca", "optional": True})
            bundles.forget("a")
            assert cache.drop.call_count == count - 1
            bundles.forget("b")
            assert cache.informer.call_count == cache.drop.call_count == count


async def test_a_request_that_the_watch_never_shows_is_made_again_after_ten_minutes():
    async with node_with(pod_certificate()) as node:
        found = {"metadata": {"name": "a", "namespace": "n", "uid": "u"}}
        client = Mock(get=AsyncMock(return_value=found), create=AsyncMock(return_value=found))
        cache = Mock(**{"informer.return_value.get.return_value": None})
        certificates = PodCertificates(client, cache, node.cluster.clock, "a", Mock(), Mock())
        pod = projecting_pod(pod_certificate()) | found
        with pytest.raises(MissingPart):
            certificates.issued(pod, pod["spec"]["volumes"][0]["name"], 0)
        for count in (1, 2):
            await node.cluster.advance(minutes=9)
            assert client.create.call_count == count
        assert client.create.call_args.args[1].keys() == {"apiVersion", "kind", "metadata", "spec"}
        certificates.close()


async def test_a_request_that_cannot_be_created_is_reported_and_retried(monkeypatch):
    errors, make = [Disconnected("down")] * 9, pod_certificates._request

    def request(*arguments):
        if errors:
            raise errors.pop()
        return make(*arguments)

    monkeypatch.setattr(pod_certificates, "_request", request)
    async with node_with(pod_certificate()) as node:
        await begin(node)
        assert await node.pending() == []
        with pytest.raises(MissingPart, match="cannot create the PodCertificateRequest: down"):
            await node.files()
        errors.clear()
        await node.cluster.advance(10)
        assert len(await node.pending()) == 1


@pytest.mark.parametrize(("kind", "outcome"), [("Denied", "was denied"), ("Failed", "failed")])
def test_a_final_decision_is_reported_on_the_pod_with_the_signers_words(kind, outcome):
    pod, own = {"metadata": {"uid": "u"}}, Mock()
    condition = {"type": kind, "reason": "Policy", "message": "no"}
    PodCertificates._give_up(
        own, pod, {"metadata": {"namespace": "a", "name": "b"}, "status": {"conditions": [condition]}}, Mock()
    )
    own._warn.assert_called_once_with(pod, kind, f'PodCertificateRequest a/b {outcome}, reason="Policy", message="no"')
    own._on_change.assert_called_once_with("u")
