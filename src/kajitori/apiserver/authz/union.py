"""Combines several authorizers: the first one with an opinion decides."""

from collections.abc import Sequence

from kajitori.apiserver.requests.interfaces import Attributes, Authorizer, Verdict, decided

SUPERUSERS = "system:masters"


class PrivilegedGroup:
    """Allows members of system:masters everything, whatever RBAC says, so that a broken RBAC can be repaired."""

    def authorize(self, attributes: Attributes) -> tuple[Verdict, str]:
        return (Verdict.ALLOW, "") if SUPERUSERS in attributes.user.groups else (Verdict.NO_OPINION, "")


class UnionAuthorizer:
    def __init__(self, authorizers: Sequence[Authorizer]) -> None:
        self._authorizers = tuple(authorizers)

    def use(self, authorizers: Sequence[Authorizer]) -> None:
        """Replaces the authorizers."""
        self._authorizers = tuple(authorizers)

    def authorize(self, attributes: Attributes) -> tuple[Verdict, str]:
        reasons = []
        for authorizer in self._authorizers:
            verdict, reason = authorizer.authorize(attributes)
            if verdict is not Verdict.NO_OPINION:
                return verdict, reason
            if reason:
                reasons.append(reason)
        return Verdict.NO_OPINION, "\n".join(reasons)

    async def ask(self, attributes: Attributes) -> tuple[Verdict, str]:
        """The same for authorizers that have to send a request to decide."""
        reasons = []
        for authorizer in self._authorizers:
            verdict, reason = await decided(authorizer, attributes)
            if verdict is not Verdict.NO_OPINION:
                return verdict, reason
            if reason:
                reasons.append(reason)
        return Verdict.NO_OPINION, "\n".join(reasons)


class Always:
    """The modes AlwaysAllow and AlwaysDeny."""

    def __init__(self, verdict: Verdict, reason: str = "") -> None:
        self._response = verdict, reason

    def authorize(self, attributes: Attributes) -> tuple[Verdict, str]:
        return self._response
