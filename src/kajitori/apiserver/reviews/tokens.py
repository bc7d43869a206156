"""authentication.k8s.io: TokenReview and SelfSubjectReview."""

from collections.abc import Mapping

from kajitori.api.errors import BadRequest, Unauthorized
from kajitori.api.kinds import authentication
from kajitori.api.meta import Object, spec_of
from kajitori.api.times import timestamp
from kajitori.apiserver.authn.chain import AuthenticatorChain
from kajitori.apiserver.authn.service_accounts import InvalidToken
from kajitori.apiserver.authn.user_info import user_info
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import Handler, HandlerKey, RequestContext
from kajitori.apiserver.rest.unstored import only, read_posted, respond
from kajitori.kit.clock import Clock

_GROUP = "authentication.k8s.io"
_INVALID = "invalid bearer token"


class IdentityReviews:
    def __init__(self, authenticator: AuthenticatorChain, clock: Clock) -> None:
        self._authenticator = authenticator
        self._clock = clock

    def handlers(self) -> Mapping[HandlerKey, Handler]:
        return {
            (_GROUP, "tokenreviews", ""): self._token,
            (_GROUP, "selfsubjectreviews", ""): self._self,
        }

    async def _token(self, context: RequestContext) -> Response:
        only(context, "POST")
        review = read_posted(context, authentication.TOKEN_REVIEW, self._clock)
        spec = spec_of(review)
        if not spec.get("token"):
            raise BadRequest("token is required for TokenReview in authentication")
        status: Object
        try:
            user, audiences = await self._authenticator.authenticate_token(
                spec["token"], tuple(spec.get("audiences") or ())
            )
            status = {"authenticated": True, "user": user_info(user), "audiences": list(audiences)}
        except InvalidToken as rejected:
            status = {"user": {}, "error": f"[{_INVALID}, {rejected.why}]"}
        except Unauthorized:
            status = {"user": {}, "error": _INVALID}
        return respond(context, {**review, "status": status}, 201)

    async def _self(self, context: RequestContext) -> Response:
        only(context, "POST")
        review = read_posted(context, authentication.SELF_SUBJECT_REVIEW, self._clock)
        metadata, status = {"creationTimestamp": timestamp(self._clock.now())}, {"userInfo": user_info(context.user)}
        return respond(context, {**review, "metadata": metadata, "status": status}, 201)
