"""Finds the tool or controller that would revert a change to an object. Pure."""

from kajitori.api import well_known
from kajitori.api.meta import Object, annotations_of, controller_of, labels_of, namespace_of

_FLUX = {
    "HelmRelease": well_known.LABEL_FLUX_HELM_PREFIX,
    "Kustomization": well_known.LABEL_FLUX_KUSTOMIZE_PREFIX,
}
_FIELD_MANAGERS = {"helm": "Helm", "helm-controller": "Flux", "kustomize-controller": "Flux", "Terraform": "Terraform"}
_ARGO_CD = {"argocd-controller", "argocd-application-controller"}


def manager_of(obj: Object) -> str:
    """Empty if there is none. Flux and Argo CD come before Helm, because they also install charts."""
    labels, annotations = labels_of(obj), annotations_of(obj)
    if owner := controller_of(obj):
        return (
            f"a static pod manifest on {owner['name']}"
            if owner["kind"] == "Node"
            else "{kind} {name}".format_map(owner)
        )
    for kind, prefix in _FLUX.items():
        if name := labels.get(f"{prefix}name"):
            return f"Flux {kind} {labels.get(f'{prefix}namespace', namespace_of(obj))}/{name}"
    # A tool writes the status of its own objects, such as an Application, but does not revert their spec.
    writers = {each.get("manager") for each in obj["metadata"].get("managedFields") or ()} - status_managers(obj)
    instance = labels.get(well_known.LABEL_APP_INSTANCE, "")
    tracked = annotations.get(well_known.ANNOTATION_ARGO_CD_TRACKING, "").partition(":")[0]
    if (application := tracked or labels.get(well_known.LABEL_ARGO_CD_INSTANCE)) or writers & _ARGO_CD:
        return f"Argo CD Application {application or instance}".rstrip()
    if release := annotations.get(well_known.ANNOTATION_HELM_RELEASE):
        return f"Helm release {annotations.get(well_known.ANNOTATION_HELM_NAMESPACE, namespace_of(obj))}/{release}"
    if labels.get(well_known.LABEL_ADDON_MODE) == "Reconcile":
        return "the addon manager"
    tool = labels.get(well_known.LABEL_APP_MANAGED_BY, "")
    if tool.lower() == "helm":
        return f"Helm release {instance}".rstrip()
    return next((name for writer, name in _FIELD_MANAGERS.items() if writer in writers), "")


def status_managers(obj: Object) -> set[str]:
    """The field managers of the status. By default, a client's field manager is the name of its program."""
    writes = obj["metadata"].get("managedFields") or ()
    return {each.get("manager", "") for each in writes if "f:status" in (each.get("fieldsV1") or ())}
