"""A node uses only claims that are reserved for the pod (KEP-4381)."""

import pytest

from kajitori.api.objects.resource_claims import ClaimProblem
from kajitori.client.interface import Disconnected
from kajitori.client.resource_claims import fetch_claims

USER = {
    "metadata": {"name": "p", "namespace": "shop", "uid": "u"},
    "spec": {"resourceClaims": [{"name": "gpu", "resourceClaimName": "c"}]},
}


def claim(uid):
    return {"metadata": {"name": "c", "namespace": "shop"}, "status": {"reservedFor": [{"uid": uid}]}}


async def test_a_claim_is_usable_once_it_is_reserved(server):
    with pytest.raises(ClaimProblem, match='"c" not found'):
        await fetch_claims(server, USER)
    server.put(claim("another"))
    with pytest.raises(ClaimProblem, match="not allowed"):
        await fetch_claims(server, USER)
    assert [server.put(claim("u"))] == await fetch_claims(server, USER)


async def test_an_outage_is_a_problem_of_the_claim(server):
    server.fail.append(Disconnected("reset"))
    with pytest.raises(ClaimProblem, match="c: reset"):
        await fetch_claims(server, USER)
