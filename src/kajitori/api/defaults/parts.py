"""Merges a write to a subresource into its object, for subresources that only one kind has."""

from kajitori.api.defaults.pod_level import default_pod_level, defaults_after_admission
from kajitori.api.meta import Object, spec_of, status_of


def merge_finalize(new: Object, old: Object) -> Object:
    """A namespace's `finalize`: everything but the status."""
    return {**new, "status": status_of(old)}


def merge_approval(new: Object, old: Object) -> Object:
    """A CertificateSigningRequest's `approval`: metadata and conditions."""
    status = {key: value for key, value in status_of(old).items() if key != "conditions"}
    if conditions := status_of(new).get("conditions"):
        status["conditions"] = [{**condition} for condition in conditions]
    return {**old, "metadata": new["metadata"], "status": status}


def merge_ephemeral_containers(new: Object, old: Object) -> Object:
    """A pod's `ephemeralcontainers`: those alone."""
    spec = {**old["spec"]}
    if containers := spec_of(new).get("ephemeralContainers"):
        spec["ephemeralContainers"] = containers
    else:
        spec.pop("ephemeralContainers", None)
    return _with_spec(old, spec)


def merge_resize(new: Object, old: Object) -> Object:
    """A pod's `resize`: resources of the pod, resources and resizePolicy of its containers. Validation rejects
    containers that come, go or change places."""
    wanted, spec = spec_of(new), {**old["spec"]}
    for group in ("containers", "initContainers"):
        before, after = spec.get(group) or [], wanted.get(group) or []
        if len(before) != len(after):
            return new
        if [c.get("name") for c in before] != [c.get("name") for c in after]:
            spec[group] = after
        elif before:
            spec[group] = [_resized(was, now) for was, now in zip(before, after, strict=True)]
    if resources := wanted.get("resources"):
        spec["resources"] = resources
    if defaults_after_admission():
        default_pod_level(spec)
    return _with_spec(old, spec)


def _resized(container: Object, wanted: Object) -> Object:
    kept = {key: value for key, value in container.items() if key != "resizePolicy"}
    if policy := wanted.get("resizePolicy"):
        kept["resizePolicy"] = policy
    return {**kept, "resources": wanted.get("resources") or {}}


def _with_spec(old: Object, spec: Object) -> Object:
    """The old object with another spec, and metadata that may be changed."""
    return {**old, "metadata": {**old["metadata"]}, "spec": spec}
