"""The smallest valid object of every kind, by its group and plural."""

from typing import Any

POD = {"spec": {"containers": [{"name": "c", "image": "i"}]}}
_TEMPLATE = {"metadata": {"labels": {"a": "b"}}, **POD}
_REPLICATED = {"spec": {"selector": {"matchLabels": {"a": "b"}}, "template": _TEMPLATE}}
_JOB = {"spec": {"template": {"spec": {**POD["spec"], "restartPolicy": "Never"}}}}
_CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
_ROLE = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "view"}
_TARGET = {"kind": "Deployment", "name": "d", "apiVersion": "apps/v1"}
_VOLUME = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/x"}}
_WHAT = {"resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}]}
_MUTATION = {"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": "Object{}"}}

DOCUMENTS: dict[tuple[str, str], dict[str, Any]] = {
    ("admissionregistration.k8s.io", "mutatingadmissionpolicies"): {
        "spec": {"matchConstraints": _WHAT, "mutations": [_MUTATION], "reinvocationPolicy": "Never"}
    },
    ("admissionregistration.k8s.io", "mutatingadmissionpolicybindings"): {"spec": {"policyName": "p"}},
    ("admissionregistration.k8s.io", "validatingadmissionpolicies"): {
        "spec": {"matchConstraints": _WHAT, "validations": [{"expression": "true"}]}
    },
    ("admissionregistration.k8s.io", "validatingadmissionpolicybindings"): {
        "spec": {"policyName": "p", "validationActions": ["Deny"]}
    },
    ("apiextensions.k8s.io", "customresourcedefinitions"): {
        "spec": {
            "group": "example.com",
            "names": {"plural": "gadgets", "kind": "Gadget"},
            "scope": "Namespaced",
            "versions": [
                {
                    "name": "v1",
                    "served": True,
                    "storage": True,
                    "schema": {"openAPIV3Schema": {"type": "object"}},
                }
            ],
        }
    },
    ("apiregistration.k8s.io", "apiservices"): {
        "spec": {
            "group": "remote.example.com",
            "version": "v1",
            "groupPriorityMinimum": 1,
            "versionPriority": 1,
            "service": {"name": "s", "namespace": "team"},
            "insecureSkipTLSVerify": True,
        }
    },
    ("apps", "controllerrevisions"): {"revision": 1, "data": {"a": "b"}},
    ("apps", "daemonsets"): _REPLICATED,
    ("apps", "deployments"): _REPLICATED,
    ("apps", "replicasets"): _REPLICATED,
    ("apps", "statefulsets"): _REPLICATED,
    ("autoscaling", "horizontalpodautoscalers"): {"spec": {"scaleTargetRef": _TARGET, "maxReplicas": 2}},
    ("batch", "cronjobs"): {"spec": {"schedule": "* * * * *", "jobTemplate": _JOB}},
    ("batch", "jobs"): _JOB,
    ("coordination.k8s.io", "leases"): {"spec": {"holderIdentity": "x"}},
    ("", "events"): {"involvedObject": {"namespace": "team"}},
    ("", "nodes"): {},
    ("", "persistentvolumeclaims"): {"spec": _CLAIM},
    ("", "persistentvolumes"): {"spec": _VOLUME},
    ("", "pods"): POD,
    ("", "podtemplates"): {"template": POD},
    ("", "replicationcontrollers"): {"spec": {"selector": {"a": "b"}, "template": _TEMPLATE}},
    ("", "services"): {"spec": {"ports": [{"port": 80}]}},
    ("discovery.k8s.io", "endpointslices"): {"addressType": "IPv4", "endpoints": []},
    ("resource.k8s.io", "resourceclaimtemplates"): {"spec": {"spec": {}}},
    ("resource.k8s.io", "resourceslices"): {
        "spec": {
            "driver": "d.example.com",
            "nodeName": "node-1",
            "pool": {"name": "p", "generation": 1, "resourceSliceCount": 1},
        }
    },
    ("events.k8s.io", "events"): {
        "eventTime": "2026-01-01T00:00:00.000000Z",
        "reportingController": "c",
        "reportingInstance": "i",
        "action": "A",
        "reason": "R",
        "type": "Normal",
        "regarding": {"namespace": "team"},
    },
    ("flowcontrol.apiserver.k8s.io", "flowschemas"): {
        "spec": {"priorityLevelConfiguration": {"name": "p"}, "matchingPrecedence": 100}
    },
    ("flowcontrol.apiserver.k8s.io", "prioritylevelconfigurations"): {
        "spec": {"type": "Limited", "limited": {"limitResponse": {"type": "Reject"}}}
    },
    ("networking.k8s.io", "ingressclasses"): {"spec": {"controller": "example.com/c"}},
    ("networking.k8s.io", "ingresses"): {
        "spec": {"defaultBackend": {"service": {"name": "s", "port": {"number": 80}}}}
    },
    ("networking.k8s.io", "ipaddresses"): {
        "spec": {"parentRef": {"resource": "services", "namespace": "team", "name": "s"}}
    },
    ("networking.k8s.io", "networkpolicies"): {"spec": {"podSelector": {}}},
    ("networking.k8s.io", "servicecidrs"): {"spec": {"cidrs": ["10.97.0.0/24"]}},
    ("node.k8s.io", "runtimeclasses"): {"handler": "runc"},
    ("rbac.authorization.k8s.io", "clusterrolebindings"): {"roleRef": _ROLE},
    ("rbac.authorization.k8s.io", "rolebindings"): {"roleRef": _ROLE},
    ("scheduling.k8s.io", "priorityclasses"): {"value": 1},
    ("storage.k8s.io", "csidrivers"): {"spec": {}},
    ("storage.k8s.io", "csinodes"): {"spec": {"drivers": []}},
    ("storage.k8s.io", "csistoragecapacities"): {"storageClassName": "s"},
    ("storage.k8s.io", "storageclasses"): {"provisioner": "p"},
    ("storage.k8s.io", "volumeattachments"): {
        "spec": {"attacher": "a", "nodeName": "node-1", "source": {"persistentVolumeName": "v"}}
    },
    ("storage.k8s.io", "volumeattributesclasses"): {"driverName": "d.example.com", "parameters": {"a": "b"}},
    ("example.com", "widgets"): {"spec": {"replicas": 1}},
}
"""Kinds that are not listed need nothing but a name."""

NAMES = {
    "customresourcedefinitions": "gadgets.example.com",
    "apiservices": "v1.remote.example.com",
    "ipaddresses": "10.96.0.77",
}
"""Names for kinds that do not accept every name."""

WIDGETS = {
    "metadata": {"name": "widgets.example.com"},
    "spec": {
        "group": "example.com",
        "names": {"plural": "widgets", "kind": "Widget"},
        "scope": "Namespaced",
        "versions": [
            {
                "name": "v1",
                "served": True,
                "storage": True,
                "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}},
                "subresources": {
                    "status": {},
                    "scale": {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"},
                },
            }
        ],
    },
}
"""A custom kind with all subresources that are possible."""
