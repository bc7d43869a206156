"""A rejected CertificateSigningRequest ends the wait with the signer's reason."""

from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.objects.machines import NODE_IS_ALIVE
from kajitori.cluster.certificates.node_certificates import CLIENT, NodeIsAlive, signed_pair
from kajitori.kit.errors import CommandError
from tests.support.doubles import SkippingClock


@pytest.mark.parametrize(
    ("condition", "raised", "reason"),
    [
        ({"type": "Denied", "reason": NODE_IS_ALIVE, "message": "taken"}, NodeIsAlive, "taken"),
        ({"type": "Failed"}, CommandError, "Failed"),
    ],
)
async def test_a_live_node_of_the_same_name_is_a_failure_of_its_own(condition, raised, reason):
    respond = AsyncMock(return_value={"metadata": {"name": "csr"}, "status": {"conditions": [condition]}})
    with pytest.raises(raised, match=reason) as caught:
        await signed_pair(Mock(create=respond, get=respond), "a", CLIENT, SkippingClock())
    assert caught.type is raised
