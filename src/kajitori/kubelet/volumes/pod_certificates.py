"""Requests and refreshes the certificates of projected volumes (KEP-4317).

One task per source generates a key, creates a PodCertificateRequest, waits for the signer and sleeps until the refresh.
Keys exist only in memory, so a kubelet that restarts requests new certificates.
"""

import asyncio
import contextlib
import logging
import random
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from itertools import count

from kajitori.api.errors import StatusError
from kajitori.api.kinds.certificates import POD_CERTIFICATE_REQUEST
from kajitori.api.kinds.core import NODE, SERVICE_ACCOUNT
from kajitori.api.meta import Object, ObjectKey, key_of, name_of, namespace_of, uid_of
from kajitori.api.served import is_served, served
from kajitori.api.times import parse_timestamp
from kajitori.api.values import pem
from kajitori.api.values.go_text import quoted
from kajitori.client.cache import Cache
from kajitori.client.informer import Informer
from kajitori.client.interface import Client, Disconnected, WatchEventType
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, sleep_until, within
from kajitori.kit.threads import in_own_thread
from kajitori.kubelet.volumes.payload import MissingPart

logger = logging.getLogger(__name__)

ABANDON_AFTER_S = 600.0
"""A request of this age that the cache lacks was deleted, and is made again."""
OVERDUE_AFTER_S = 600.0
JITTER_MAX_S = 300.0
"""Spreads the refreshes of pods that started together."""
_RETRY = Backoff(initial_s=0.25, max_s=60.0)
_NOT_YET = "credential bundle is not issued yet"


@dataclass(slots=True)
class _Credential:
    issued: tuple[bytes, bytes] | None = field(default=None, repr=False)
    """The key and the chain, in PEM."""
    problem: str = _NOT_YET
    warnings: list[asyncio.Task[None]] = field(default_factory=list)
    """Events that are recorded unless the certificate is refreshed before."""
    task: asyncio.Task[None] | None = None

    def cancel_warnings(self) -> None:
        while self.warnings:
            self.warnings.pop().cancel()


class PodCertificates:
    """`on_change(pod_uid)` is called when a signer has decided, and `warn(pod, reason, message)` records an event."""

    def __init__(
        self,
        client: Client,
        cache: Cache,
        clock: Clock,
        node_name: str,
        on_change: Callable[[str], None],
        warn: Callable[[Object, str, str], None],
    ) -> None:
        self._client, self._cache, self._clock, self._node_name = client, cache, clock, node_name
        self._on_change, self._warn = on_change, warn
        self._rng = random.Random(node_name)
        self._informer: Informer | None = None
        self._of_pod: dict[str, dict[tuple[str, int], _Credential]] = {}
        self._awaited: dict[ObjectKey, asyncio.Event] = {}

    def issued(self, pod: Object, volume: str, index: int) -> tuple[bytes, bytes]:
        """The key and the chain of a source. The first call begins all requests of the pod. Raises MissingPart."""
        if not is_served(POD_CERTIFICATE_REQUEST):
            raise MissingPart("the podCertificate source needs the feature gate PodCertificateRequest")
        if uid_of(pod) not in self._of_pod:
            self._begin(pod)
        credential = self._of_pod[uid_of(pod)][volume, index]
        if credential.issued is None:
            raise MissingPart(credential.problem)
        return credential.issued

    def forget(self, pod_uid: str) -> None:
        for credential in self._of_pod.pop(pod_uid, {}).values():
            credential.cancel_warnings()
            if credential.task is not None:
                credential.task.cancel()

    def close(self) -> None:
        for pod_uid in list(self._of_pod):
            self.forget(pod_uid)

    def _begin(self, pod: Object) -> None:
        credentials = self._of_pod[uid_of(pod)] = {}
        for volume in pod["spec"]["volumes"]:
            for index, part in enumerate((volume.get("projected") or {}).get("sources") or ()):
                if source := part.get("podCertificate"):
                    credential = credentials[volume["name"], index] = _Credential()
                    credential.task = asyncio.create_task(self._maintain(pod, source, credential))

    async def _maintain(self, pod: Object, source: Object, credential: _Credential) -> None:
        from kajitori.kubelet.volumes.pod_keys import new_key  # cryptography is slow to import

        while True:
            key, proof = await in_own_thread(partial(new_key, source["keyType"], uid_of(pod)))
            request = await self._decided(await self._create(pod, source, proof, credential))
            if request is None:
                continue
            credential.cancel_warnings()
            status = request["status"]
            if status["conditions"][0]["type"] != "Issued":
                self._give_up(pod, request, credential)
                return
            chain = pem.certificates_text(block.der for block in pem.blocks(status["certificateChain"].encode()))
            credential.issued = key, chain
            self._on_change(uid_of(pod))
            refresh_s = parse_timestamp(status["beginRefreshAt"]) + self._rng.uniform(0, JITTER_MAX_S)
            for at_s, reason, message in (
                (refresh_s + OVERDUE_AFTER_S, "CertificateOverdueForRefresh", "PodCertificate refresh overdue"),
                (parse_timestamp(status["notAfter"]), "CertificateExpired", "PodCertificate expired"),
            ):
                credential.warnings.append(asyncio.create_task(self._warn_at(at_s, pod, reason, message)))
            await sleep_until(self._clock, refresh_s)

    async def _warn_at(self, at_s: float, pod: Object, reason: str, message: str) -> None:
        await sleep_until(self._clock, at_s)
        self._warn(pod, reason, message)

    def _give_up(self, pod: Object, request: Object, credential: _Credential) -> None:
        """A denial or a failure is final. The files of a running pod stay as they are."""
        condition = request["status"]["conditions"][0]
        kind, reason, message = condition["type"], quoted(condition["reason"]), quoted(condition.get("message") or "")
        credential.issued = None
        credential.problem = f"PodCertificateRequest was permanently {kind.lower()}: reason={reason} message={message}"
        name, outcome = f"{namespace_of(request)}/{name_of(request)}", "was denied" if kind == "Denied" else "failed"
        self._warn(pod, kind, f"PodCertificateRequest {name} {outcome}, reason={reason}, message={message}")
        self._on_change(uid_of(pod))

    async def _create(self, pod: Object, source: Object, proof: Object, credential: _Credential) -> ObjectKey:
        resource, failures = served(POD_CERTIFICATE_REQUEST), count(1)
        while True:
            try:
                name = pod["spec"].get("serviceAccountName") or "default"
                account = await self._client.get(SERVICE_ACCOUNT, name, namespace_of(pod))
                request = _request(pod, account, await self._client.get(NODE, self._node_name), source, proof)
                head = {"apiVersion": resource.api_version, "kind": resource.kind}
                created = await self._client.create(resource, head | request)
            except (StatusError, Disconnected) as error:
                logger.info("pod %s: cannot request a certificate yet: %s", key_of(pod), error)
                credential.problem = f"{_NOT_YET}: cannot create the PodCertificateRequest: {error}"
                await self._clock.sleep(_RETRY.delay_s(next(failures)))
            else:
                credential.problem = _NOT_YET
                return key_of(created)

    async def _decided(self, key: ObjectKey) -> Object | None:
        """Waits for the signer. None: the request was deleted."""
        if self._informer is None:
            resource, own = served(POD_CERTIFICATE_REQUEST), f"spec.nodeName={self._node_name}"
            self._informer = self._cache.informer(resource, field_selector=own, owner=self)
            self._informer.subscribe(self._changed)
        changed = self._awaited[key] = asyncio.Event()
        abandon_s = self._clock.monotonic() + ABANDON_AFTER_S
        try:
            while True:
                request, left_s = self._informer.get(key), abandon_s - self._clock.monotonic()
                if (request or {}).get("status", {}).get("conditions") or (request is None and left_s <= 0):
                    return request
                changed.clear()
                with contextlib.suppress(TimeoutError):
                    await (within(self._clock, max(left_s, 1.0), changed.wait()) if request is None else changed.wait())
        finally:
            del self._awaited[key]

    def _changed(self, _kind: WatchEventType, request: Object, _old: Object | None) -> None:
        if changed := self._awaited.get(key_of(request)):
            changed.set()


def _request(pod: Object, account: Object, node: Object, source: Object, proof: Object) -> Object:
    spec = {"signerName": source["signerName"], **proof}
    for prefix, obj in (("pod", pod), ("serviceAccount", account), ("node", node)):
        spec |= {f"{prefix}Name": name_of(obj), f"{prefix}UID": uid_of(obj)}
    optional = {"maxExpirationSeconds": "maxExpirationSeconds", "userAnnotations": "unverifiedUserAnnotations"}
    spec |= {name: source[given] for given, name in optional.items() if given in source}
    owner = {"apiVersion": "v1", "kind": "Pod", "name": name_of(pod), "uid": uid_of(pod)}
    metadata = {"namespace": namespace_of(pod), "generateName": "req-", "ownerReferences": [owner]}
    return {"metadata": metadata, "spec": spec}
