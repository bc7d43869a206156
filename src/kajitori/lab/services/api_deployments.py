"""The Deployments of services in a cluster with an API server, whose own controllers run them."""

from collections.abc import Awaitable, Callable
from contextlib import suppress

from kajitori.api.errors import NotFound
from kajitori.api.kinds.apps import DEPLOYMENT
from kajitori.api.kinds.autoscaling import HORIZONTAL_POD_AUTOSCALER
from kajitori.api.kinds.core import POD, SERVICE
from kajitori.api.meta import Object, ObjectKey, name_of
from kajitori.api.objects.pods import is_active
from kajitori.client.interface import Client, PatchType
from kajitori.lab.services.service import CONTAINER, Resources, Service, resources_of
from kajitori.sim.behaviour import READY_AFTER

_REVISION = "kajitori.dev/rollout"


class ApiDeployments:
    """`settle` waits until the controllers have reacted. `published` takes the external metrics."""

    def __init__(
        self, client: Client, settle: Callable[[], Awaitable[None]], published: dict[ObjectKey, float]
    ) -> None:
        self._client, self._settle, self._published = client, settle, published
        self._rollouts = 0

    async def create(self, service: Service, hpa: Object | None) -> None:
        await self._create_pods(service)
        if hpa:
            await self._client.create(HORIZONTAL_POD_AUTOSCALER, hpa)

    async def _create_pods(self, service: Service) -> None:
        await self._client.create(SERVICE, service.service())
        await self._client.create(DEPLOYMENT, service.deployment())
        await self._settle()
        at_once = {"metadata": {"annotations": {READY_AFTER: "0s"}}}
        for pod in await self._pods(service):
            await self._client.patch(POD, name_of(pod), at_once, service.key.namespace)

    async def replicas(self, service: Service) -> int:
        scale = await self._client.get(DEPLOYMENT, service.key.name, service.key.namespace, subresource="scale")
        return int(scale["spec"].get("replicas") or 0)

    async def scale(self, service: Service, replicas: int) -> None:
        await self._change(service, {"replicas": replicas})

    async def resize(self, service: Service, resources: Resources) -> None:
        patch = {"spec": {"containers": [{"name": CONTAINER, "resources": resources.document()}]}}
        for pod in await self._pods(service):
            if resources_of(pod) != resources:
                with suppress(NotFound):
                    await self._client.patch(
                        POD,
                        name_of(pod),
                        patch,
                        service.key.namespace,
                        patch_type=PatchType.STRATEGIC,
                        subresource="resize",
                    )

    async def roll_out(self, service: Service) -> None:
        self._rollouts += 1
        await self._change(service, {"template": {"metadata": {"annotations": {_REVISION: str(self._rollouts)}}}})

    async def sync_hpa(self, service: Service) -> None:
        """The cluster's controller does that by itself."""

    def publish(self, key: ObjectKey, value: float) -> None:
        self._published[key] = value

    async def _change(self, service: Service, spec: Object) -> None:
        await self._client.patch(DEPLOYMENT, service.key.name, {"spec": spec}, service.key.namespace)
        await self._settle()

    async def _pods(self, service: Service) -> list[Object]:
        found = await self._client.list(POD, service.key.namespace, label_selector=service.selector)
        return list(filter(is_active, found.items))
