"""All admission plugins and a namespace, for tests of single plugins."""

import asyncio
import copy
import random
from typing import Any

from kajitori.api.kinds import core
from kajitori.api.registry import Registry
from kajitori.api.resource import Resource
from kajitori.apiserver.admission.default_plugins import default_plugins
from kajitori.apiserver.admission.evaluation_context import AdmissionDependencies
from kajitori.apiserver.admission.quotas import QuotaLedger
from kajitori.apiserver.admission.versions import Versions
from kajitori.apiserver.admission.webhook_calls import CallFailed
from kajitori.apiserver.authz.union import PrivilegedGroup
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Operation, User
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.objects import FakeObjects
from tools.harness.fakes.requests import ADMIN

NODE = User("system:node:n1", ("system:nodes", "system:authenticated"))


class Unreachable:
    async def call(self, client_config: dict[str, Any], body: bytes, timeout_s: float) -> bytes:
        raise CallFailed("there are no webhooks here")


class DefaultAdmission:
    """A namespace `default` with its service account."""

    def __init__(self) -> None:
        self.clock = VirtualClock()
        self.objects = FakeObjects(self.clock.now())
        self.objects.put(core.NAMESPACE, {"metadata": {"name": "default"}, "status": {"phase": "Active"}})
        self.objects.put(core.SERVICE_ACCOUNT, {"metadata": {"name": "default", "namespace": "default"}})
        registry = Registry()
        ledger = QuotaLedger(self.objects, registry, self.clock)
        around = AdmissionDependencies(self.objects, PrivilegedGroup(), registry, Versions(registry), self.clock)
        self.chain = default_plugins(around, ledger, Unreachable(), random.Random(1))

    def admit(
        self,
        resource: Resource,
        obj: dict[str, Any] | None,
        old: dict[str, Any] | None = None,
        *,
        user: User = ADMIN,
        namespace: str = "default",
        subresource: str = "",
    ) -> dict[str, Any]:
        obj = copy.deepcopy(obj)
        operation = Operation.CREATE if old is None else Operation.UPDATE if obj else Operation.DELETE
        name = (obj or old or {})["metadata"].get("name", "")
        where = namespace if resource.namespaced else ""
        asked = AdmissionRequest(user, operation, resource, where, name, obj, old, subresource)

        async def run() -> None:
            await self.chain.mutate(asked)
            await self.chain.validate(asked)

        asyncio.run(run())
        return obj or {}

    def pod(self, **spec: Any) -> dict[str, Any]:
        return self.admit(core.POD, pod(**spec))["spec"]  # type: ignore[no-any-return]


def pod(**spec: Any) -> dict[str, Any]:
    return {"metadata": {"name": "p", "namespace": "default"}, "spec": {"containers": [{"name": "c"}], **spec}}
