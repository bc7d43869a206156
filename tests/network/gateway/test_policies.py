"""BackendTLSPolicies: pods that are asked over TLS, and the status of invalid policies."""

from dataclasses import replace
from typing import Any

from cryptography.hazmat.primitives.asymmetric import ec

from kajitori.api.gateway.references import POLICY_STATUS
from kajitori.api.meta import Object
from tests.support.network.gateways import compiled, conditions, gateway, listener, reported, route, world
from tests.support.network.ingresses import key_pair

CA = {"group": "", "kind": "ConfigMap", "name": "authority"}


def policy(name: str, created: str = "", **validation: Any) -> Object:
    """The pods of Service `web` speak TLS."""
    target = {"group": "", "kind": "Service", "name": "web"}
    meta = {"name": name, "namespace": "shop", "generation": 1, "creationTimestamp": created}
    return {"metadata": meta, "spec": {"targetRefs": [target], "validation": {"hostname": "web.test", **validation}}}


def of_policy(status: Object) -> dict[str, tuple[str, str]]:
    (ancestor,) = status["ancestors"]
    return conditions(ancestor)


def test_oldest_backend_tls_policy_of_a_service_wins() -> None:
    policies = [
        policy("new", "2026-01-02T00:00:00Z", wellKnownCACertificates="System"),
        policy("old", "2026-01-01T00:00:00Z", wellKnownCACertificates="System"),
    ]
    seen = replace(world(gateway(listener("http", "HTTP", 80)), http=[route("web")]), policies=policies)
    (cluster,) = compiled(seen).clusters.values()
    context = cluster["transport_socket"]["typed_config"]
    assert context["sni"] == "web.test"
    (name,) = context["common_tls_context"]["validation_context"]["match_typed_subject_alt_names"]
    assert name["matcher"] == {"exact": "web.test"}
    found = reported(seen)
    assert of_policy(found["old"])["Accepted"] == ("True", "Accepted")
    assert of_policy(found["new"])["Accepted"] == ("False", "Conflicted")


def test_backend_is_not_contacted_if_its_policys_ca_is_missing() -> None:
    def asked(**data: str) -> tuple[Object, Object]:
        meta = {"name": "authority", "namespace": "shop"}
        seen = world(
            gateway(listener("http", "HTTP", 80)), others=[{"metadata": meta, "data": data}], http=[route("web")]
        )
        seen = replace(seen, policies=[policy("tls", caCertificateRefs=[CA])])
        return reported(seen)["tls"], compiled(seen).clusters

    status, clusters = asked()
    assert of_policy(status)["Accepted"] == ("False", "NoValidCACertificate")
    assert clusters == {}
    chain, _ = key_pair(ec.generate_private_key(ec.SECP256R1()), "authority")
    status, clusters = asked(**{"ca.crt": chain.decode()})
    assert of_policy(status)["Accepted"] == ("True", "Accepted")
    assert len(clusters) == 1


def test_policy_status_ancestors_are_capped_at_the_api_limit() -> None:
    names = [f"g{number:02}" for number in range(20)]
    gateways = [gateway(listener("http", "HTTP", 80), name=name) for name in names]
    seen = world(*gateways, http=[route("web", parentRefs=[{"name": name} for name in names])])
    status = reported(seen, policies=[policy("tls", wellKnownCACertificates="System")])["tls"]
    found = [ancestor["ancestorRef"]["name"] for ancestor in status["ancestors"]]
    assert found == names[: POLICY_STATUS["properties"]["ancestors"]["maxItems"]]
