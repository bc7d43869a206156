"""An API server whose CAs and token keys are replaced while it serves."""

from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from kajitori.api.errors import Unauthorized
from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.apiserver.authn import pki, pki_files
from kajitori.apiserver.authn.rotation import Rotation
from kajitori.apiserver.authn.token_keys import TokenKeys
from kajitori.apiserver.in_process import Secured, secured_server
from kajitori.apiserver.requests.interfaces import Credentials
from kajitori.kit.clock import VirtualClock

ACCOUNT = "kubernetes.io/service-account.name"


def _shown(folder: Path) -> Credentials:
    """A client certificate that the present CA has just signed, with its chain."""
    ca = pki_files.signing_pair(folder / "ca")
    client = pki.issue_client(ca, "jane", (), VirtualClock().now())
    chain = [x509.load_pem_x509_certificate(pair.certificate) for pair in (client, ca)]
    ders = tuple(found.public_bytes(Encoding.DER) for found in chain)
    return Credentials(certificate=ders[0], chain=ders)


async def test_old_and_new_credentials_work_at_every_step(tmp_path: Path) -> None:
    clock = VirtualClock()

    async def legacy_token(server: Secured) -> str:
        await clock.settle()
        secret: Object = await server.server.objects.get(core.SECRET, "robot", "default")
        return str(secret["data"]["token"])

    async with secured_server(tmp_path, clock) as server:
        objects, authenticator = server.server.objects, server.guard.access.authenticator
        for resource, meta in (
            (core.SERVICE_ACCOUNT, {"name": "robot", "namespace": "default"}),
            (core.SECRET, {"name": "robot", "namespace": "default", "annotations": {ACCOUNT: "robot"}}),
        ):
            kind = {"type": "kubernetes.io/service-account-token"} if resource is core.SECRET else {}
            await objects.create(resource, {"metadata": meta, **kind})
        before, first = _shown(tmp_path), await legacy_token(server)
        rotation, keys = Rotation(tmp_path, "ca"), TokenKeys(tmp_path)

        async def published() -> int:
            found = await objects.get(core.CONFIG_MAP, "extension-apiserver-authentication", "kube-system")
            return str(found["data"]["client-ca-file"]).count("BEGIN")

        for step, trusted in (
            (lambda: (rotation.begin(clock.now()), keys.begin()), 2),
            (lambda: (rotation.switch(clock.now()), keys.switch(clock.now())), 2),
        ):
            step()
            await server.guard.reload_trust()
            assert await published() == trusted
            for credentials in (before, _shown(tmp_path)):
                assert (await authenticator.authenticate(credentials)).name == "jane"
        assert await legacy_token(server) != first, "tokens without an end are signed by the new key"
        rotation.finish()
        await server.guard.reload_trust()
        assert await published() == 1
        assert (await authenticator.authenticate(_shown(tmp_path))).name == "jane"
        with pytest.raises(Unauthorized):
            await authenticator.authenticate(before)
