"""Impersonate-User and related headers: a request acts as another user, if the sender is authorized to do so."""

from collections.abc import Mapping, Sequence
from urllib.parse import unquote

from kajitori.api.errors import BadRequest
from kajitori.apiserver.authz.impersonation_modes import acting
from kajitori.apiserver.requests.interfaces import Attributes, Authorizer, User

_USER, _GROUP, _UID, _EXTRA = "impersonate-user", "impersonate-group", "impersonate-uid", "impersonate-extra-"


def asks_to_impersonate(headers: Mapping[str, str]) -> bool:
    """Whether a request has impersonation headers. This must be cheap, because it runs for every request."""
    return _USER in headers or "\nimpersonate-" in "\n".join(("", *headers))


async def impersonated(asked: Attributes, headers: Mapping[str, str], authorizer: Authorizer) -> tuple[User, str]:
    """Returns the user that a request acts as, and the verb of the constrained mode that allowed it, or "".

    `asked` has the request's attributes with its sender as the user. Raises Forbidden, BadRequest.
    """
    groups = tuple(headers[_GROUP].split("\n")) if _GROUP in headers else ()
    extra = {
        unquote(header[len(_EXTRA) :]): tuple(value.split("\n"))
        for header, value in headers.items()
        if header.startswith(_EXTRA)
    }
    wanted = User(headers.get(_USER, ""), groups, headers.get(_UID, ""), extra)
    if not wanted.name:
        if not (wanted.uid or groups or extra):
            return asked.user, ""
        raise BadRequest(f"requested {_go_user(wanted)} without impersonating a user name")
    return await acting(wanted, asked, authorizer)


def _go_user(user: User) -> str:
    """The user as Go prints the struct."""
    groups = f"{{{_go_values(user.groups)}}}" if user.groups else "(nil)"
    extra = "(nil)"
    if user.extra:
        fields = (f'"{name}":[]string{{{_go_values(values)}}}' for name, values in sorted(user.extra.items()))
        extra = f"{{{', '.join(fields)}}}"
    said = f'Name:"", UID:"{user.uid}", Groups:[]string{groups}, Extra:map[string][]string{extra}'
    return f"&user.DefaultInfo{{{said}}}"


def _go_values(values: Sequence[str]) -> str:
    return ", ".join(f'"{value}"' for value in values)
