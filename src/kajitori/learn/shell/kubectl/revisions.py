"""The revisions of Deployments, DaemonSets and StatefulSets."""

from typing import NamedTuple

from kajitori.api.columns import cells
from kajitori.api.meta import Object, annotations_of, controller_uid_of, uid_of
from kajitori.api.well_known import ANNOTATION_REVISION, LABEL_POD_TEMPLATE_HASH
from kajitori.learn.shell.kubectl.command import Kubectl, Target


class Revision(NamedTuple):
    """`holder` is a ReplicaSet or a ControllerRevision."""

    holder: Object
    template: Object


async def owned(k: Kubectl, owner: Target, collection: str) -> list[Object]:
    """The objects of a collection that the owner controls."""
    found = await k.items(
        collection, labelSelector=cells.selector(owner.obj["spec"]["selector"]).removeprefix("<none>")
    )
    return [each for each in found if controller_uid_of(each) == uid_of(owner.obj)]


async def revisions_of(k: Kubectl, target: Target) -> dict[int, Revision]:
    """The revisions by number, in ascending order."""
    root, found = f"/apis/apps/v1/namespaces/{target.namespace}", {}
    if target.kind.kind == "Deployment":
        for each in await owned(k, target, f"{root}/replicasets"):
            if (number := annotations_of(each).get(ANNOTATION_REVISION, "0")).isdecimal():
                found[int(number)] = Revision(each, each["spec"]["template"])
    else:
        for each in await owned(k, target, f"{root}/controllerrevisions"):
            template = {key: value for key, value in each["data"]["spec"]["template"].items() if key != "$patch"}
            found[each["revision"]] = Revision(each, template)
    return dict(sorted(found.items()))


def without_hash(template: Object) -> Object:
    metadata = {key: value for key, value in template["metadata"].items() if value is not None}
    labels = {key: value for key, value in metadata.get("labels", {}).items() if key != LABEL_POD_TEMPLATE_HASH}
    return template | {"metadata": metadata | {"labels": labels}}
