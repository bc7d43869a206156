"""What a canary inherits from its main Ingress, on a real Envoy."""

import ssl

from cryptography.hazmat.primitives.asymmetric import ec

from tests.support.network.ingresses import key_pair
from tests.support.network.served import site
from tools.harness.echo import echo_server


def canary(weight=100, service="other", **notes):
    return site(name="b", service=service, canary="true", canary_weight=str(weight), **notes)


def test_a_canary_inherits_the_backend_protocol(served, tmp_path, monkeypatch):
    (tmp_path / "pair").write_bytes(b"".join(key_pair(ec.generate_private_key(ec.SECP256R1()), "a.test")))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "pair")
    with echo_server(context) as port:
        monkeypatch.setitem(served.ports, "other", [port])
        served.serve(site(backend_protocol="HTTPS"), canary())
        assert (served.ask().seen["port"], served.notices) == (port, [])


def test_its_own_backend_protocol_is_ignored_and_reported(served):
    served.serve(site(), canary(backend_protocol="HTTPS"))
    assert [served.ask().seen["port"]] == served.ports["other"]
    assert served.notices == ["backend-protocol is ignored: a canary uses the setting of Ingress a"]


def test_it_keeps_its_own_hash_key(served):
    served.serve(site(), canary(service="both", upstream_hash_by="$request_uri"))
    assert len({served.ask("/a").seen["port"] for _ in range(20)}) == 1


def test_without_endpoints_it_leaves_its_share_to_the_main_ingress(served, monkeypatch):
    monkeypatch.setitem(served.ports, "other", [])
    served.serve(site(), canary())
    assert [served.ask().seen["port"]] == served.ports["web"]


def test_a_session_decides_before_a_header_unless_the_behavior_is_legacy(served):
    served.serve(site(affinity="cookie"))
    headers = {"cookie": served.ask().headers["set-cookie"].partition(";")[0], "x-new": "always"}
    for behavior, service in (("sticky", "web"), ("legacy", "other")):
        served.serve(site(affinity="cookie"), canary(0, canary_by_header="x-new", affinity_canary_behavior=behavior))
        assert [served.ask(headers=headers).seen["port"]] == served.ports[service]
