"""An API server with the CRDs that Kajitori includes."""

import asyncio
import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from kajitori.api.gateway.definitions import definitions
from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION as CRD
from kajitori.apiserver.customresources.definitions import CustomResourceDefinitions
from kajitori.apiserver.extension import Extension
from tools.harness.fakes.cluster import ControlPlane


async def no_webhook(*_: Any) -> Any:
    raise AssertionError


def alpha_release(resource):
    """The CRD of a kind as in a release that has it only in v1alpha2."""
    (found,) = (each for each in definitions() if each["metadata"]["name"] == resource.qualified_name)
    found["metadata"]["annotations"]["gateway.networking.k8s.io/channel"] = "experimental"
    found["spec"]["versions"] = [{**found["spec"]["versions"][0], "name": "v1alpha2", "storage": True}]
    return found


@asynccontextmanager
async def plane_with_crds() -> AsyncIterator[tuple[ControlPlane, CustomResourceDefinitions]]:
    async with ControlPlane() as plane:
        custom = CustomResourceDefinitions(
            plane.server.objects, plane.registry, plane.clock, no_webhook, random.Random(0)
        )
        plane.server.install(Extension(hooks={(CRD.group, CRD.plural): [custom]}))
        running = asyncio.ensure_future(custom.run())
        await custom.include(definitions())
        await plane.virtual.advance(1)
        yield plane, custom
        running.cancel()
        custom.stop()
