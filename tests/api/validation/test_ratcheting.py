"""An object that another version or gate accepted stays editable, and gains no other invalid value."""

import pytest

from kajitori.api.errors import Invalid
from kajitori.api.field_errors import ERRORS_MAX
from kajitori.api.kinds.apps import DEPLOYMENT
from kajitori.api.kinds.core import NODE, SERVICE
from kajitori.api.kinds.networking import INGRESS, NETWORK_POLICY
from kajitori.apiserver.rest.update_errors import check_update
from kajitori.configuration.feature_gates import read_features
from kajitori.upstream.features import using

STRICT = ("RelaxedServiceNameValidation=false", "RestartAllContainersOnContainerExits=false")
OLD = "10.0.0.1/8"


def policy(*cidrs, excluded=(), direction=("ingress", "from")):
    peers = [{"ipBlock": {"cidr": cidr, "except": list(excluded)}} for cidr in cidrs]
    return {"podSelector": {}, direction[0]: [{direction[1]: peers}]}


def balancer(*ranges):
    return {"type": "LoadBalancer", "ports": [{"port": 80}], "loadBalancerSourceRanges": list(ranges)}


def ingress(name):
    return {"defaultBackend": {"service": {"name": name, "port": {"number": 80}}}}


def deployment(image, policy="Never", action="RestartAllContainers", zone="a"):
    rules = [{"action": action, "exitCodes": {"operator": "In", "values": [1]}}]
    term = {"matchExpressions": [{"key": "zone", "operator": "In", "values": [zone]}]}
    spec = {
        "containers": [{"name": "c", "image": image}],
        "initContainers": [{"name": "i", "image": "i", "restartPolicy": policy, "restartPolicyRules": rules}],
        "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}},
    }
    return {"selector": {"matchLabels": {"a": "b"}}, "template": {"metadata": {"labels": {"a": "b"}}, "spec": spec}}


def update(resource, old, new):
    metadata = {"name": "1st", **({"namespace": "default"} if resource.namespaced else {})}
    objects = [{"metadata": dict(metadata), "spec": spec} for spec in (new, old)]
    with using(read_features("1.36", STRICT)):
        for obj in objects if resource.default else ():
            resource.default(obj)
        check_update(resource, *objects)


@pytest.mark.parametrize(
    ("resource", "old", "new"),
    [
        (NETWORK_POLICY, policy(OLD), policy("192.0.2.0/24", OLD)),
        (NETWORK_POLICY, policy(OLD), policy(OLD, excluded=["10.1.0.0/16"], direction=("egress", "to"))),
        (SERVICE, balancer(OLD), balancer("192.0.2.0/24", OLD)),
        (NODE, {"podCIDRs": [OLD]}, {"podCIDRs": [OLD], "unschedulable": True}),
        (INGRESS, ingress("1st"), ingress("2nd")),
        (DEPLOYMENT, deployment("a"), deployment("b")),
        (DEPLOYMENT, deployment("a", "Always"), deployment("b", "Always")),
        (DEPLOYMENT, deployment("a", zone="a b"), deployment("b", zone="a b")),
    ],
)
def test_stored_values_are_exempt(resource, old, new):
    update(resource, old, new)


@pytest.mark.parametrize(
    ("resource", "old", "new", "message"),
    [
        (NETWORK_POLICY, policy(OLD), policy(OLD, "10.0.0.2/8"), "10.0.0.2/8"),
        (NETWORK_POLICY, policy(OLD), policy(OLD, excluded=["192.0.2.0/24"]), "strict subset"),
        (NETWORK_POLICY, policy(OLD), policy(*[OLD] * ERRORS_MAX, "nonsense"), "cidr"),
        (SERVICE, balancer(), balancer(OLD), OLD),
        (INGRESS, ingress("first"), ingress("2nd"), "2nd"),
        (INGRESS, ingress("1st"), ingress("A_B"), "A_B"),
        (DEPLOYMENT, deployment("a", action="Restart"), deployment("a"), "RestartAllContainers"),
        (DEPLOYMENT, deployment("a", "Always"), deployment("a", "Always", "Explode"), "Explode"),
        (DEPLOYMENT, deployment("a", zone="a b"), deployment("a", zone="c d"), "c d"),
    ],
)
def test_other_values_are_rejected(resource, old, new, message):
    with pytest.raises(Invalid, match=message):
        update(resource, old, new)
