"""The fields of persistent volumes and claims that may change."""

from kajitori.api.kinds import core


def volume(**spec):
    return {
        "metadata": {"name": "v"},
        "spec": {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], **spec},
    }


def claim(status=None, **spec):
    resources = {"requests": {"storage": spec.pop("storage", "1Gi")}}
    spec = {"accessModes": ["ReadWriteOnce"], "resources": resources, **spec}
    return {"metadata": {"name": "c"}, "spec": spec, "status": status or {}}


def rejected(resource, new, old):
    return [str(error) for error in resource.validate_update(new, old)]


def test_a_source_that_changed_is_shown():
    old, new = (
        volume(nfs={"server": "s", "path": path}, persistentVolumeReclaimPolicy="Retain") for path in ("/p", "/q")
    )
    (message,) = rejected(core.PERSISTENT_VOLUME, new, old)
    assert message == (
        "spec.persistentvolumesource: Forbidden: spec.persistentvolumesource is immutable after creation\n"
        '@@ -5,7 +5,7 @@\n  "Glusterfs": null,\n  "NFS": {\n   "Server": "s",\n-  "Path": "/p",\n+  "Path": "/q",\n'
        '   "ReadOnly": false\n  },\n  "RBD": null,\n'
    )


def test_node_affinity_may_move_to_a_stable_label_name():
    def near(key, value="a"):
        term = {"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]}
        spec = {"required": {"nodeSelectorTerms": [term]}}
        return volume(nodeAffinity=spec, hostPath={"path": "/x"}, persistentVolumeReclaimPolicy="Retain")

    old = near("failure-domain.beta.kubernetes.io/zone")
    assert rejected(core.PERSISTENT_VOLUME, near("topology.kubernetes.io/zone"), old) == []
    (message,) = rejected(core.PERSISTENT_VOLUME, near("topology.kubernetes.io/zone", "b"), old)
    assert message.startswith('nodeAffinity: Invalid value: {"Required":{"NodeSelectorTerms":[')
    assert message.endswith("field is immutable, except for updating from beta label to GA")


def test_an_unbound_claim_keeps_its_size_and_is_bound_once():
    (message,) = rejected(core.PERSISTENT_VOLUME_CLAIM, claim(storage="2Gi"), claim())
    assert message.startswith("spec: Forbidden: spec is immutable after creation except resources.requests")
    assert '-   "storage": "1Gi"\n+   "storage": "2Gi"\n' in message
    assert rejected(core.PERSISTENT_VOLUME_CLAIM, claim(volumeName="v"), claim()) == []


def test_bound_claim_cannot_shrink_below_its_capacity():
    bound = {"phase": "Bound", "capacity": {"storage": "1Gi"}}
    assert rejected(core.PERSISTENT_VOLUME_CLAIM, claim(bound, storage="2Gi"), claim(bound)) == []
    assert rejected(core.PERSISTENT_VOLUME_CLAIM, claim(bound, storage="1Mi"), claim(bound)) == [
        "spec.resources.requests.storage: Forbidden: field can not be less than status.capacity"
    ]
