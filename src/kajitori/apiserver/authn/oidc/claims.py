"""Maps the claims of a verified token to a user, by an issuer's mappings and rules. Pure functions."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from kajitori.api.meta import Object
from kajitori.apiserver.requests.interfaces import User
from kajitori.serving.client_certificates import CREDENTIAL_ID

Expression = Callable[[Mapping[str, Any]], Any]
"""A compiled CEL expression over variables. Raises ValueError."""


class ClaimRejected(Exception):
    """The claims do not give a valid user. The message names the claim and the reason."""


@dataclass(frozen=True, slots=True)
class Mapped:
    """The source of a user's field: a claim with a prefix, or an expression. If both are empty, the field is not
    set."""

    claim: str = ""
    prefix: str = ""
    expression: Expression | None = None


@dataclass(frozen=True, slots=True)
class Rule:
    """A claim that must have a certain value, or an expression that must be true."""

    claim: str = ""
    value: str = ""
    expression: Expression | None = None
    message: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Mappings:
    username: Mapped
    groups: Mapped = Mapped()  # frozen, so safe as a default
    uid: Mapped = Mapped()  # frozen, so safe as a default
    extra: Mapping[str, Expression] = field(default_factory=dict)
    claim_rules: Sequence[Rule] = ()
    user_rules: Sequence[Rule] = ()


def user_of(claims: Object, mappings: Mappings) -> User:
    """The user for a token's claims. Raises ClaimRejected."""
    for rule in mappings.claim_rules:
        _check_claim(rule, claims)
    extra = {key: values for key, expr in mappings.extra.items() if (values := _texts(f"extra {key}", expr, claims))}
    if isinstance(jti := claims.get("jti"), str) and jti:
        extra[CREDENTIAL_ID] = (f"JTI={jti}",)
    user = User(_username(mappings.username, claims), _groups(mappings.groups, claims), _uid(mappings, claims), extra)
    for rule in mappings.user_rules:
        assert rule.expression is not None, "a user validation rule must have an expression"
        if _value("user validation rule", rule.expression, {"user": _shown(user)}) is not True:
            raise ClaimRejected(rule.message or "a user validation rule is not met")
    return user


def _check_claim(rule: Rule, claims: Object) -> None:
    if rule.expression is not None:
        if _value("claim validation rule", rule.expression, {"claims": claims}) is not True:
            raise ClaimRejected(rule.message or "a claim validation rule is not met")
    elif claims.get(rule.claim) != rule.value:
        raise ClaimRejected(f"the claim {rule.claim} must be {rule.value!r}")


def _username(mapped: Mapped, claims: Object) -> str:
    if mapped.expression is not None:
        name = _value("username", mapped.expression, {"claims": claims})
    else:
        name = claims.get(mapped.claim)
        # An unverified email address may belong to somebody else.
        if mapped.claim == "email" and claims.get("email_verified", True) is not True:
            raise ClaimRejected("the email is not verified")
    if not isinstance(name, str) or not name:
        raise ClaimRejected(f"the username ({mapped.claim or 'expression'}) must be a string that is not empty")
    return mapped.prefix + name


def _groups(mapped: Mapped, claims: Object) -> tuple[str, ...]:
    if mapped.expression is not None:
        return _texts("groups", mapped.expression, claims)
    found = claims.get(mapped.claim) if mapped.claim else None
    return tuple(mapped.prefix + group for group in _strings(f"the claim {mapped.claim}", found))


def _uid(mappings: Mappings, claims: Object) -> str:
    mapped = mappings.uid
    if mapped.expression is not None:
        found = _value("uid", mapped.expression, {"claims": claims})
    else:
        found = claims.get(mapped.claim) if mapped.claim else ""
    if not isinstance(found, str):
        raise ClaimRejected("the uid must be a string")
    return found


def _texts(what: str, expression: Expression, claims: Object) -> tuple[str, ...]:
    return tuple(text for text in _strings(what, _value(what, expression, {"claims": claims})) if text)


def _strings(what: str, value: Any) -> list[str]:
    """A claim as a list of strings. A single string counts as a list of one."""
    if value is None:
        return []
    if isinstance(value, str):
        return [value]
    if not isinstance(value, list | tuple) or not all(isinstance(item, str) for item in value):
        raise ClaimRejected(f"{what} must be a string or a list of strings")
    return list(value)


def _value(what: str, expression: Expression, variables: Mapping[str, Any]) -> Any:
    try:
        return expression(variables)
    except ValueError as error:
        raise ClaimRejected(f"{what}: {error}") from error


def _shown(user: User) -> Object:
    return {
        "username": user.name,
        "uid": user.uid,
        "groups": list(user.groups),
        "extra": {key: list(values) for key, values in user.extra.items()},
    }
