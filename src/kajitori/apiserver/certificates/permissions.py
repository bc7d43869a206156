"""Permissions for a signer: to approve, to sign and to attest."""

from kajitori.apiserver.requests.interfaces import Attributes, Authorizer, User, Verdict, decided

_GROUP = "certificates.k8s.io"


async def may_for_signer(authorizer: Authorizer, user: User, verb: str, signer: str) -> bool:
    """Whether the user has this permission for the signer, either by its name or by `domain/*`."""
    domain = signer.partition("/")[0]
    for name in (signer, f"{domain}/*"):
        verdict, _ = await decided(authorizer, Attributes(user, verb, _GROUP, "v1", "signers", name=name))
        if verdict is Verdict.ALLOW:
            return True
    return False
