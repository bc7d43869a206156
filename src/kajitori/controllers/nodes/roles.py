"""Labels the nodes that share their machine with the control plane, so that `kubectl get nodes` shows their role.

A node may not give itself this label (NodeRestriction). These nodes get no taint: one machine may be the whole cluster.
"""

from collections.abc import Iterable

from kajitori.api.kinds.core import NODE
from kajitori.api.meta import ObjectKey, labels_of
from kajitori.api.well_known import LABEL_ROLE_CONTROL_PLANE
from kajitori.controllers.context import Context
from kajitori.controllers.controller import Controller, Source, own


class NodeRoleController(Controller):
    """Labels a node when it is first seen, but not again, so that a user can remove the label."""

    name = "node-role-controller"
    workers = 1

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.nodes = context.informer(NODE)

    def sources(self) -> Iterable[Source]:
        return (own(NODE, changed=lambda new, old: False),)

    async def reconcile(self, key: ObjectKey) -> float | None:
        node = self.nodes.get(key)
        if (
            node
            and key.name in self.context.settings.control_plane_nodes
            and LABEL_ROLE_CONTROL_PLANE not in labels_of(node)
        ):
            await self.writes.patch(NODE, node, {"metadata": {"labels": {LABEL_ROLE_CONTROL_PLANE: ""}}})
        return None
