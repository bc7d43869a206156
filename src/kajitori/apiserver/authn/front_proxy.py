"""Users that an authenticating proxy names in headers of its requests ("Authenticating proxy", --requestheader-*).

The headers only count if the client certificate is signed by the proxies' CA and has an allowed common name;
otherwise they are ignored. The pipeline removes them from every request before it continues.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from urllib.parse import unquote

from kajitori.apiserver.authn.anchors import Anchors
from kajitori.apiserver.requests.interfaces import Credentials, User
from kajitori.kit.clock import Clock
from kajitori.serving.client_certificates import ClientVerifier


@dataclass(frozen=True, slots=True, kw_only=True)
class HeaderNames:
    """Names of the headers that carry a user. For the user name and the uid the first header with a value counts;
    groups and extra values are collected from all. A header that was sent several times has one value per line."""

    user: tuple[str, ...] = ("X-Remote-User",)
    uid: tuple[str, ...] = ("X-Remote-Uid",)
    group: tuple[str, ...] = ("X-Remote-Group",)
    extra_prefixes: tuple[str, ...] = ("X-Remote-Extra-",)

    @property
    def all(self) -> tuple[str, ...]:
        """The lower-case names, or for extra values the prefixes, of all these headers."""
        return tuple(name.lower() for name in (*self.user, *self.uid, *self.group, *self.extra_prefixes))

    def lowered(self) -> HeaderNames:
        user, uid, group, extra = (
            tuple(map(str.lower, names)) for names in (self.user, self.uid, self.group, self.extra_prefixes)
        )
        return HeaderNames(user=user, uid=uid, group=group, extra_prefixes=extra)

    def user_of(self, headers: Mapping[str, str]) -> User | None:
        """The user that the headers name, or None. `headers` must have lower-case names."""
        name = _first(headers, self.user)
        if not name:
            return None
        groups = (group for header in self.group for group in headers.get(header, "").split("\n") if group)
        extra: dict[str, tuple[str, ...]] = {}
        for prefix in self.extra_prefixes:
            for header, value in headers.items():
                if header.startswith(prefix):
                    key = unquote(header[len(prefix) :])
                    extra[key] = (*extra.get(key, ()), *map(_text, value.split("\n")))
        return User(name, tuple(map(_text, groups)), _first(headers, self.uid), extra)


STANDARD = HeaderNames()


def _first(headers: Mapping[str, str], names: tuple[str, ...]) -> str:
    return next((_text(value) for name in names if (value := headers.get(name, "").split("\n")[0])), "")


def _text(value: str) -> str:
    """Header lines are decoded as Latin-1, but their bytes are UTF-8."""
    return value.encode("latin-1", "replace").decode("utf-8", "replace")


class FrontProxies:
    """Trusted authenticating proxies. An empty `allowed` accepts every certificate that the CAs signed."""

    def __init__(self, anchors: Anchors, allowed: tuple[str, ...], names: HeaderNames, clock: Clock) -> None:
        self._allowed = frozenset(allowed)
        self._names = names.lowered()
        self._clock = clock
        self.trust(anchors)

    def trust(self, anchors: Anchors) -> None:
        """Replaces the trusted CAs."""
        self._verifier = ClientVerifier(self._clock, anchors.pem, lambda certificate: certificate.common_name)

    def user_of(self, credentials: Credentials) -> User | None:
        """The user that a proxy names. None if the request is not from a trusted proxy or names no user."""
        certificate, headers = credentials.certificate, credentials.headers
        if certificate is None or not any(headers.get(name) for name in self._names.user):
            return None
        name = self._verifier.identify(credentials.chain)
        if name is None or credentials.chain[0] != certificate:
            return None
        if self._allowed and name not in self._allowed:
            return None
        return self._names.user_of(headers)
