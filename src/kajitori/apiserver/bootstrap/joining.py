"""Objects for machines that join: ConfigMaps with facts of the cluster, and the permissions for reading them.

kubeadm and upstream's kubelet look for the same objects as `kajitori join`, so names, contents and permissions are
those that `kubeadm init` leaves behind. The permissions are in the notation of `policy`.
"""

import base64
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from kajitori.api.gateway import kinds as gateway
from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.api.objects.machines import JOIN_CHECK
from kajitori.api.resource import Resource
from kajitori.api.values.cluster_domain import CLUSTER_DOMAIN
from kajitori.api.yaml_documents import dump_yaml
from kajitori.kit.version import served_version
from kajitori.upstream.features import active

CLUSTER = "kajitori-cluster"
"""The ConfigMap in kube-system with the facts that our own nodes need."""
CAS = "ca.crt"
"""Its key for the cluster's CAs, PEM; machines that joined take up changed ones."""

_JOINING, _NODES = "Group system:bootstrappers:kubeadm:default-node-token", "Group system:nodes"
_CSR = "system:certificates.k8s.io:certificatesigningrequests"
Table = Mapping[str, Mapping[str, Any]]

CLUSTER_ROLES: Table = {
    "kubeadm:get-nodes": {"rules": ["get core nodes"]},
    "system:kajitori:join-check": {"rules": [f"get {JOIN_CHECK}"]},
    # A joined node has one identity for kubelet, Services, names and Ingress. `system:node-proxier` has the rest.
    "system:kajitori:node": {
        "rules": [
            "list,watch core namespaces",
            "get,list,watch networking.k8s.io ingresses,ingressclasses",
            f"get,list,watch {gateway.GROUP} {','.join(sorted(kind.plural for kind in gateway.EVERY))}",
        ]
    },
}
CLUSTER_ROLE_BINDINGS: Table = {
    "kubeadm:get-nodes": {"role": "kubeadm:get-nodes", "subjects": [_JOINING]},
    "kubeadm:kubelet-bootstrap": {"role": "system:node-bootstrapper", "subjects": [_JOINING]},
    "kubeadm:node-autoapprove-bootstrap": {"role": f"{_CSR}:nodeclient", "subjects": [_JOINING]},
    "kubeadm:node-autoapprove-certificate-rotation": {"role": f"{_CSR}:selfnodeclient", "subjects": [_NODES]},
    "system:kajitori:node": {"role": "system:kajitori:node", "subjects": [_NODES]},
    "system:kajitori:join-check": {"role": "system:kajitori:join-check", "subjects": [_JOINING]},
    "system:kajitori:node-proxier": {"role": "system:node-proxier", "subjects": [_NODES]},
}
ROLES: Table = {
    "kube-public/kubeadm:bootstrap-signer-clusterinfo": {"rules": ["get core configmaps cluster-info"]},
    "kube-system/kubeadm:nodes-kubeadm-config": {"rules": ["get core configmaps kubeadm-config"]},
    "kube-system/kubeadm:kubelet-config": {"rules": ["get core configmaps kubelet-config"]},
    "kube-system/kube-proxy": {"rules": ["get core configmaps kube-proxy"]},
    "kube-system/system:kajitori:cluster": {"rules": [f"get core configmaps {CLUSTER}"]},
    "kube-system/system:kajitori:node": {
        "rules": [
            "get,list,watch core configmaps coredns,coredns-custom,kube-dns,tcp-services,udp-services,trusted-proxies",
            # The admission plugin NodeRestriction leaves a node only its own slice of kube-dns.
            "create,get,patch discovery.k8s.io endpointslices",
            # These name the API servers.
            "get,list,watch coordination.k8s.io leases",
        ]
    },
}
ROLE_BINDINGS: Table = {
    "kube-public/kubeadm:bootstrap-signer-clusterinfo": {
        "role": "kubeadm:bootstrap-signer-clusterinfo",
        "subjects": ["User system:anonymous"],
    },
    **{
        f"kube-system/{name}": {"role": name, "subjects": [_JOINING, _NODES]}
        for name in ("kubeadm:nodes-kubeadm-config", "kubeadm:kubelet-config", "kube-proxy", "system:kajitori:cluster")
    },
    "kube-system/system:kajitori:node": {"role": "system:kajitori:node", "subjects": [_NODES]},
}


@dataclass(frozen=True, slots=True, kw_only=True)
class JoiningFacts:
    """Facts of the cluster for a joining machine. `reached_at` is HOST:PORT of this server for other machines."""

    reached_at: str
    ca: bytes
    """The certificate of the cluster's CA, PEM."""
    port: int
    pod_cidr: str
    service_cidr: str
    node_network: str
    """The range of the first machine's nodes."""
    dns_ip: str
    cluster_domain: str = CLUSTER_DOMAIN
    mirror_pods: bool = False


def joining(facts: JoiningFacts) -> Iterator[tuple[Resource, Object]]:
    """The ConfigMaps, which are updated at every start."""
    yield _config_map("kube-system", CLUSTER, _own_facts(facts))
    yield _config_map("kube-public", "cluster-info", {"kubeconfig": dump_yaml(_kubeconfig(facts)).decode()})
    for name, key, document in (
        ("kubeadm-config", "ClusterConfiguration", _kubeadm(facts)),
        ("kubelet-config", "kubelet", _kubelet(facts)),
    ):
        yield _config_map("kube-system", name, {key: dump_yaml(document).decode()})


def _config_map(namespace: str, name: str, data: Mapping[str, str]) -> tuple[Resource, Object]:
    metadata = {"name": name, "namespace": namespace}
    return core.CONFIG_MAP, {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": dict(data)}


def _own_facts(facts: JoiningFacts) -> Mapping[str, str]:
    return {
        "podCIDR": facts.pod_cidr,
        "serviceCIDR": facts.service_cidr,
        "nodeNetwork": facts.node_network,
        "dnsIP": facts.dns_ip,
        "clusterDomain": facts.cluster_domain,
        "kubernetesVersion": active().release,
        **({"mirrorPods": "true"} if facts.mirror_pods else {}),
        "port": str(facts.port),
        CAS: facts.ca.decode(),
    }


def _kubeconfig(facts: JoiningFacts) -> Object:
    """A kubeconfig without a user, from which a machine learns the cluster's CA."""
    ca = base64.b64encode(facts.ca).decode()
    cluster = {"certificate-authority-data": ca, "server": f"https://{facts.reached_at}"}
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "", "cluster": cluster}],
        "contexts": [],
        "users": [],
        "current-context": "",
    }


def _kubeadm(facts: JoiningFacts) -> Object:
    return {
        "apiVersion": "kubeadm.k8s.io/v1beta4",
        "kind": "ClusterConfiguration",
        "clusterName": "kajitori",
        "controlPlaneEndpoint": facts.reached_at,
        "kubernetesVersion": served_version(),
        "networking": {
            "dnsDomain": facts.cluster_domain,
            "podSubnet": facts.pod_cidr,
            "serviceSubnet": facts.service_cidr,
        },
    }


def _kubelet(facts: JoiningFacts) -> Object:
    """The settings that `kubeadm init` gives to every kubelet. This API server checks the certificates of kubelets, so
    that they ask for one."""
    return {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "authentication": {
            "anonymous": {"enabled": False},
            "webhook": {"enabled": True},
            "x509": {"clientCAFile": "/etc/kubernetes/pki/ca.crt"},
        },
        "authorization": {"mode": "Webhook"},
        "clusterDNS": [facts.dns_ip],
        "clusterDomain": facts.cluster_domain,
        "rotateCertificates": True,
        "serverTLSBootstrap": True,
        "staticPodPath": "/etc/kubernetes/manifests",
    }
