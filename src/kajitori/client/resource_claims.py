"""Reads a pod's ResourceClaims for the node that is to run it."""

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds.dynamic_resources import RESOURCE_CLAIM
from kajitori.api.meta import Object, namespace_of
from kajitori.api.objects.resource_claims import ClaimProblem, claim_references, usable_claim
from kajitori.client.interface import Client, Disconnected


async def fetch_claims(client: Client, pod: Object) -> list[Object]:
    """Return the pod's claims. Raises ClaimProblem unless each is allocated and reserved for the pod."""
    claims = []
    for reference in claim_references(pod):
        try:
            claim = await client.get(RESOURCE_CLAIM, reference.name, namespace_of(pod)) if reference.name else None
        except NotFound:
            claim = None
        except (StatusError, Disconnected) as error:
            raise ClaimProblem(f"fetch ResourceClaim {reference.name}: {error}") from None
        claims.append(usable_claim(pod, reference, claim))
    return claims
