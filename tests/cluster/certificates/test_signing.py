"""A rejected CertificateSigningRequest ends the wait with the signer's reason."""

from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.cluster.certificates.node_certificates import CLIENT, signed_pair
from kajitori.kit.errors import CommandError
from tests.support.doubles import SkippingClock


@pytest.mark.parametrize(
    ("condition", "reason"), [({"type": "Denied", "message": "taken"}, "taken"), ({"type": "Failed"}, "Failed")]
)
async def test_a_rejected_request_fails_with_its_reason(condition, reason):
    respond = AsyncMock(return_value={"metadata": {"name": "csr"}, "status": {"conditions": [condition]}})
    with pytest.raises(CommandError, match=reason):
        await signed_pair(Mock(create=respond, get=respond), "a", CLIENT, SkippingClock())
