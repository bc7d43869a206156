"""Collects the payload of a volume whose files come from the API."""

import logging
from collections.abc import Callable
from dataclasses import dataclass

from kajitori.api.errors import StatusError
from kajitori.api.kinds.core import CONFIG_MAP, SECRET
from kajitori.api.meta import Object, name_of, namespace_of, uid_of
from kajitori.client.interface import Disconnected
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kubelet.object_source import ObjectSource, Token
from kajitori.kubelet.volumes.payload import (
    MODE_DEFAULT,
    File,
    MissingPart,
    Payload,
    config_map_data,
    downward_files,
    keyed_files,
    secret_data,
)
from kajitori.kubelet.volumes.pod_certificates import PodCertificates
from kajitori.kubelet.volumes.trust_bundles import TrustBundles

logger = logging.getLogger(__name__)

TOKEN_LIFETIME_DEFAULT_S = 3600
ROTATE_AT = 0.8
"""The share of a token's life after which it is replaced, but at the latest after a day."""
ROTATE_AGE_MAX_S = 24 * 3600.0
ROTATE_AGE_MIN_S = 10.0
"""On a node whose clock is ahead, a new token looks expired, and would be replaced again and again."""
ROTATION_RETRY = Backoff(initial_s=1.0, max_s=120.0)
_DATA = {
    "configMap": (CONFIG_MAP, config_map_data, "configmap references non-existent config key"),
    "secret": (SECRET, secret_data, "references non-existent secret key"),
}
TOKEN_MODE = 0o600
"""The mode of a token that belongs to the user all containers run as, or that fsGroup opens to a group (KEP-1205)."""


@dataclass(frozen=True, slots=True)
class Downward:
    """Functions that read a pod's own fields and resources."""

    field: Callable[[str], str]
    resource: Callable[[Object], str]


@dataclass(slots=True)
class _CachedToken:
    token: Token
    due_s: float
    """When to request the next one."""
    failures: int = 0


def rotation_due_s(token: Token) -> float:
    lifetime_s = token.expires_s - token.issued_s
    return token.issued_s + max(ROTATE_AGE_MIN_S, min(lifetime_s * ROTATE_AT, ROTATE_AGE_MAX_S))


class Contents:
    def __init__(
        self,
        source: ObjectSource,
        clock: Clock,
        bundles: TrustBundles | None = None,
        certificates: PodCertificates | None = None,
    ) -> None:
        """A caller that needs only tokens leaves out `bundles` and `certificates`."""
        self._bundles, self._certificates = bundles, certificates
        self._source = source
        self._clock = clock
        self._tokens: dict[tuple[str, str, int], _CachedToken] = {}
        """Tokens by the pod's uid, the audience and the lifetime."""

    def forget(self, pod_uid: str) -> None:
        for key in [key for key in self._tokens if key[0] == pod_uid]:
            del self._tokens[key]
        for holder in (self._bundles, self._certificates):
            if holder is not None:
                holder.forget(pod_uid)

    def next_rotation_s(self, pod_uid: str, volume: Object) -> float | None:
        """When the first of a volume's tokens is to be replaced, since the epoch; None if it has none."""
        parts = (volume.get("projected") or {}).get("sources") or ()
        sources = [part["serviceAccountToken"] for part in parts if part.get("serviceAccountToken") is not None]
        keys = [(pod_uid, *_audience_and_lifetime(source)) for source in sources]
        return min((self._tokens[key].due_s for key in keys if key in self._tokens), default=None)

    async def payload(self, pod: Object, volume: Object, downward: Downward) -> Payload:
        """Raises MissingPart or StatusError."""
        for kind in ("configMap", "secret"):
            if (source := volume.get(kind)) is not None:
                mode = source.get("defaultMode", MODE_DEFAULT)
                name = source.get("name") or source.get("secretName")
                return await self._keyed(pod, kind, name, source, mode)
        if (source := volume.get("downwardAPI")) is not None:
            return downward_files(source, source.get("defaultMode", MODE_DEFAULT), downward.field, downward.resource)
        return await self._projected(pod, volume, downward)

    async def _keyed(self, pod: Object, kind: str, name: str, source: Object, mode: int) -> Payload:
        resource, data_of, complaint = _DATA[kind]
        obj = await self._source.get(uid_of(pod), resource, namespace_of(pod), name)
        if obj is None:
            if source.get("optional"):
                return {}
            raise MissingPart(f'{resource.kind.lower()} "{name}" not found')
        return keyed_files(source, data_of(obj), mode, complaint)

    async def _projected(self, pod: Object, volume: Object, downward: Downward) -> Payload:
        projected = volume["projected"]
        mode = projected.get("defaultMode", MODE_DEFAULT)
        files: Payload = {}
        for index, part in enumerate(projected.get("sources") or ()):
            if (token := part.get("serviceAccountToken")) is not None:
                files[token["path"]] = await self._token_file(pod, token, mode)
            elif (source := part.get("clusterTrustBundle")) is not None:
                assert self._bundles is not None
                files[source["path"]] = _private_file(pod, await self._bundles.anchors(uid_of(pod), source), mode)
            elif (source := part.get("podCertificate")) is not None:
                assert self._certificates is not None
                key, chain = self._certificates.issued(pod, volume["name"], index)
                contents = {"credentialBundlePath": key + chain, "keyPath": key, "certificateChainPath": chain}
                files |= {source[at]: _private_file(pod, text, mode) for at, text in contents.items() if source.get(at)}
            elif (source := part.get("downwardAPI")) is not None:
                files |= downward_files(source, mode, downward.field, downward.resource)
            else:
                for kind in ("configMap", "secret"):
                    if (source := part.get(kind)) is not None:
                        files |= await self._keyed(pod, kind, source["name"], source, mode)
        return files

    async def token(self, pod: Object, audience: str, lifetime_s: int) -> Token:
        """A cached token, replaced when it is due. If that fails, the old one serves until it expires, and only this
        token is requested again, with back-off. Raises StatusError or Disconnected."""
        key = (uid_of(pod), audience, lifetime_s)
        cached = self._tokens.get(key)
        if cached is not None and self._clock.now() < min(cached.due_s, cached.token.expires_s):
            return cached.token
        try:
            token = await self._source.token(pod, audience, lifetime_s)
        except (StatusError, Disconnected) as error:
            if cached is None or cached.token.expires_s <= self._clock.now():
                raise
            logger.warning("cannot replace a token of pod %s/%s yet: %s", namespace_of(pod), name_of(pod), error)
            cached.failures += 1
            cached.due_s = self._clock.now() + ROTATION_RETRY.delay_s(cached.failures)
            return cached.token
        self._tokens[key] = _CachedToken(token, rotation_due_s(token))
        return token

    async def _token_file(self, pod: Object, source: Object, mode: int) -> File:
        token = await self.token(pod, *_audience_and_lifetime(source))
        return _private_file(pod, token.text.encode(), mode)


def _audience_and_lifetime(source: Object) -> tuple[str, int]:
    return source.get("audience") or "", int(source.get("expirationSeconds") or TOKEN_LIFETIME_DEFAULT_S)


def _private_file(pod: Object, content: bytes, mode: int) -> File:
    owner = common_user(pod)
    return File(content, mode if owner is None and _group(pod) is None else TOKEN_MODE, owner)


def _group(pod: Object) -> int | None:
    return (pod["spec"].get("securityContext") or {}).get("fsGroup")


def common_user(pod: Object) -> int | None:
    """The user that every container runs as, if the pod names a single one."""
    of_pod = (pod["spec"].get("securityContext") or {}).get("runAsUser")
    containers = [*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"]]
    users = {(c.get("securityContext") or {}).get("runAsUser", of_pod) for c in containers}
    return users.pop() if len(users) == 1 else None
