"""NodeRestriction for token requests: a node gets tokens only for pods bound to it, and for audiences that these name.

Source: the admission controllers reference, "NodeRestriction"; KEP-4412 for audiences.
"""

from collections.abc import Iterator

from kajitori.api.errors import Forbidden, NotFound
from kajitori.api.kinds import core
from kajitori.api.kinds.storage import CSI_DRIVER
from kajitori.api.meta import Object, name_of, spec_of, uid_of
from kajitori.api.objects.csi import MIGRATED_DRIVERS
from kajitori.api.resource import Resource
from kajitori.apiserver.authz.node import node_of
from kajitori.apiserver.requests.interfaces import Attributes, Authorizer, Objects, Verdict, decided
from kajitori.apiserver.requests.types import RequestContext

ANOTHER_UID = (
    "the UID in the bound object reference ({}) does not match the UID in record. "
    "The object might have been deleted and then recreated"
)


class NodeTokens:
    def __init__(self, objects: Objects, authorizer: Authorizer) -> None:
        self._objects = objects
        self._authorizer = authorizer

    async def check(self, context: RequestContext, spec: Object) -> None:
        """Raises Forbidden if a node asks for a token that it may not have. Other users are not checked."""
        node = node_of(context.user)
        if not node:
            return
        reference = spec.get("boundObjectRef") or {}
        name, uid = reference.get("name"), reference.get("uid")
        if (reference.get("apiVersion"), reference.get("kind")) != ("v1", "Pod") or not name:
            raise _rejection(context, "node requested token not bound to a pod")
        if not uid:
            raise _rejection(context, "node requested token with a pod binding without a uid")
        pod = await self._objects.get(core.POD, name, context.namespace)
        if uid != uid_of(pod):
            raise _rejection(context, ANOTHER_UID.format(uid))
        if pod["spec"].get("nodeName") != node:
            raise _rejection(context, "node requested token bound to a pod scheduled on a different node")
        await self._check_audience(context, spec.get("audiences") or [""], pod)

    async def _check_audience(self, context: RequestContext, audiences: list[str], pod: Object) -> None:
        if len(audiences) > 1:
            raise _rejection(context, "node may only request 0 or 1 audiences")
        (audience,) = audiences
        missing: NotFound | None = None
        for volume in pod["spec"].get("volumes") or ():
            try:
                if audience in self._audiences_of(pod, volume):
                    return
            except NotFound as error:
                missing = missing or error
        if missing is not None:
            raise _rejection(context, f'error validating audience "{audience}": {missing.message}')
        verb = "request-serviceaccounts-token-audience"
        asked = Attributes(context.user, verb, "", "v1", audience, "", context.namespace, context.name)
        if (await decided(self._authorizer, asked))[0] is Verdict.ALLOW:
            return
        why = f"{context.user.name} is not authorized to request tokens for this audience"
        raise _rejection(context, f'audience "{audience}" not found in pod spec volume, {why}')

    def _audiences_of(self, pod: Object, volume: Object) -> Iterator[str]:
        """The audiences of a volume's projected tokens, or those for which its CSI driver requests tokens. Raises
        NotFound."""
        for source in (volume.get("projected") or {}).get("sources") or ():
            if source.get("serviceAccountToken"):
                yield source["serviceAccountToken"].get("audience") or ""
        if driver := self._driver_of(pod, volume):
            for request in self._spec_of(CSI_DRIVER, driver).get("tokenRequests") or ():
                yield request.get("audience") or ""

    def _driver_of(self, pod: Object, volume: Object) -> str:
        """The CSI driver of the volume, or of the persistent volume that its claim is bound to; empty if there is
        none."""
        claimed = (volume.get("persistentVolumeClaim") or {}).get("claimName", "")
        if volume.get("ephemeral"):
            claimed = f"{name_of(pod)}-{volume['name']}"
        if claimed:
            claim = self._spec_of(core.PERSISTENT_VOLUME_CLAIM, claimed, pod["metadata"]["namespace"])
            volume = self._spec_of(core.PERSISTENT_VOLUME, claim.get("volumeName", ""))
        if volume.get("csi"):
            return str(volume["csi"].get("driver", ""))
        return next((driver for source, driver in MIGRATED_DRIVERS.items() if source in volume), "")

    def _spec_of(self, resource: Resource, name: str, namespace: str = "") -> Object:
        if (found := self._objects.cached(resource, name, namespace)) is None:
            raise NotFound.of(resource.group, resource.kind.lower(), name)
        return spec_of(found)


def _rejection(context: RequestContext, why: str) -> Forbidden:
    details = {"name": context.name, "kind": core.SERVICE_ACCOUNT.plural}
    return Forbidden(f'serviceaccounts "{context.name}" is forbidden: {why}', details)
