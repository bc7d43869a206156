"""The condition of an object that refers to one of another namespace without a ReferenceGrant."""

from kajitori.api.gateway.grants import ReferenceGrants
from kajitori.api.meta import ObjectKey
from kajitori.network.gateway.model import Condition


class Grants(ReferenceGrants):
    def rejection(self, kind: str, namespace: str, target_kind: str, target: ObjectKey) -> Condition | None:
        """The condition ResolvedRefs when no `kind` of a namespace may refer to this object of the core group."""
        if self.allow(kind, namespace, target_kind, target):
            return None
        said = (
            f"no ReferenceGrant in namespace {target.namespace} allows a {kind} in {namespace} to reference "
            f"{target_kind} {target}"
        )
        return "False", "RefNotPermitted", said
