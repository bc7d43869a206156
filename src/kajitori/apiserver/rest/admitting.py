"""Run the admission plugins in their order."""

from kajitori.api.meta import Object
from kajitori.apiserver.requests.interfaces import AdmissionRequest
from kajitori.apiserver.rest.backend import Backend
from kajitori.apiserver.rest.metadata_repair import deduplicate_owners, repair_managed_fields


async def admit_mutating(backend: Backend, request: AdmissionRequest) -> Object:
    """Run the mutating plugins on the request's object, and return it as they left it."""
    assert request.object is not None
    managed_fields = request.object["metadata"].get("managedFields")
    for plugin in backend.admission:
        await plugin.mutate(request)
    deduplicate_owners(request.object, request.warnings, admitted=True)
    if request.rounds is not None:  # webhooks and policies may have changed anything
        repair_managed_fields(request, managed_fields)
    return request.object


async def admit_validating(backend: Backend, request: AdmissionRequest) -> None:
    for plugin in backend.admission:
        await plugin.validate(request)
