"""The objects of the API that a pod refers to."""

from collections.abc import Iterator

from kajitori.api.meta import Object, name_of, namespace_of, status_of, value_at

Target = tuple[str, str, str]
"""Plural, namespace and name of an object."""

_PLURALS = ("serviceaccounts", "secrets", "configmaps")
_VOLUMES = (
    ("csi", "csidrivers (via CSI volumes)"),
    ("glusterfs", "endpoints (via glusterFS volumes)"),
    ("persistentVolumeClaim", "persistentvolumeclaims"),
    ("ephemeral", "persistentvolumeclaims (via ephemeral volumes)"),
)
_PROJECTED = (
    ("serviceAccountToken", "serviceaccounts (via projected volumes)"),
    ("clusterTrustBundle", "clustertrustbundles"),
    ("podCertificate", "podcertificates"),
)


def kinds_named(pod: Object) -> set[str]:
    """The kinds of the objects that a pod names. References may be empty."""
    return {plural for plural, _, name in targets_of_pod(pod) if name}


def kind_referenced(pod: Object) -> str:
    """The kind of object that a pod refers to, in the words of the error message; "" if there is none."""
    named = kinds_named(pod)
    for plural in _PLURALS:
        if plural in named:
            return plural
    spec = pod["spec"]
    if spec.get("resourceClaims"):
        return "resourceclaims"
    for volume in spec.get("volumes") or ():
        for field, words in _VOLUMES:
            if volume.get(field) is not None:
                return words
        for source in (volume.get("projected") or {}).get("sources") or ():
            for field, words in _PROJECTED:
                if source.get(field) is not None:
                    return words
    return ""


def targets_of_pod(pod: Object) -> Iterator[Target]:
    namespace, spec = namespace_of(pod), pod["spec"]
    yield "pods", namespace, name_of(pod)
    if spec.get("serviceAccountName"):
        yield "serviceaccounts", namespace, spec["serviceAccountName"]
    for reference in spec.get("imagePullSecrets") or ():
        yield "secrets", namespace, reference.get("name", "")
    for field in ("initContainers", "containers", "ephemeralContainers"):
        for container in spec.get(field) or ():
            yield from _targets_of_container(container, namespace)
    if extended := status_of(pod).get("extendedResourceClaimStatus"):
        yield "resourceclaims", namespace, extended["resourceClaimName"]
    made = {status["name"]: status.get("resourceClaimName") for status in _claim_statuses(pod)}
    for claim in spec.get("resourceClaims") or ():
        if name := claim.get("resourceClaimName") or made.get(claim["name"]):
            yield "resourceclaims", namespace, name
    for volume in spec.get("volumes") or ():
        yield from _targets_of_volume(volume, namespace, name_of(pod))


def _claim_statuses(pod: Object) -> list[Object]:
    """The claims that were made from templates, as listed in the pod's status."""
    return status_of(pod).get("resourceClaimStatuses") or []


def _targets_of_container(container: Object, namespace: str) -> Iterator[Target]:
    for source in container.get("envFrom") or ():
        for field, plural in (("configMapRef", "configmaps"), ("secretRef", "secrets")):
            if source.get(field):
                yield plural, namespace, source[field].get("name", "")
    for variable in container.get("env") or ():
        value_from = variable.get("valueFrom") or {}
        for field, plural in (("configMapKeyRef", "configmaps"), ("secretKeyRef", "secrets")):
            if value_from.get(field):
                yield plural, namespace, value_from[field].get("name", "")


# field of a volume -> path of its secret's name
_VOLUME_SECRETS = {
    "azureFile": ("secretName",),
    "cephfs": ("secretRef", "name"),
    "cinder": ("secretRef", "name"),
    "csi": ("nodePublishSecretRef", "name"),
    "flexVolume": ("secretRef", "name"),
    "iscsi": ("secretRef", "name"),
    "rbd": ("secretRef", "name"),
    "scaleIO": ("secretRef", "name"),
    "secret": ("secretName",),
    "storageos": ("secretRef", "name"),
}


def _targets_of_volume(volume: Object, namespace: str, pod: str) -> Iterator[Target]:
    if volume.get("configMap"):
        yield "configmaps", namespace, volume["configMap"].get("name", "")
    if volume.get("persistentVolumeClaim"):
        yield "persistentvolumeclaims", namespace, volume["persistentVolumeClaim"].get("claimName", "")
    if volume.get("ephemeral"):
        yield "persistentvolumeclaims", namespace, f"{pod}-{volume['name']}"
    for field in volume:  # a volume has few fields, the table many
        if field in _VOLUME_SECRETS and (name := value_at(volume[field], _VOLUME_SECRETS[field])):
            yield "secrets", namespace, name
    for source in (volume.get("projected") or {}).get("sources") or ():
        for field, plural in (("configMap", "configmaps"), ("secret", "secrets")):
            if source.get(field):
                yield plural, namespace, source[field].get("name", "")
