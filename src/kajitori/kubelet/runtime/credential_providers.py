"""Asks programs for the credentials of registries (KEP-2133): cloud registries use short-lived passwords.

A program gets the name of one image on its standard input, and responds with places and credentials as in a pull
secret. It also says for how long, and for which images, the response holds. If a program fails, the pod only lacks
these credentials: the registry may want none.
"""

import asyncio
import json
import logging
import os
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kajitori.api.errors import StatusError
from kajitori.api.kinds.core import SERVICE_ACCOUNT
from kajitori.api.meta import Object, annotations_of, namespace_of, uid_of
from kajitori.client.interface import Disconnected
from kajitori.configuration.section import BadConfiguration, duration_s
from kajitori.kit.clock import Clock, within
from kajitori.kit.shielding import shielded
from kajitori.kubelet.metrics import AgentMetrics
from kajitori.kubelet.object_source import ObjectSource
from kajitori.kubelet.runtime.credential_provider_config import PER_TOKEN, Provider, read_providers
from kajitori.kubelet.runtime.credentials import BadCredentials, Credential, Origin, Places, is_for, places

logger = logging.getLogger(__name__)

LIMIT_S = 60.0
TOKEN_S = 3600
RESPONSES_MAX = 1000
"""The number of cached responses; the oldest are evicted."""
EVERYTHING = "<global>"


class ProviderFailed(Exception):
    """The message contains nothing of the program's response."""


@dataclass(frozen=True, slots=True)
class _Account:
    """The service account of a pod, as far as a program may know it."""

    origin: Origin
    token: str
    annotations: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class _Kept:
    until_s: float
    places: Places


class CredentialProviders:
    def __init__(
        self, clock: Clock, objects: ObjectSource, file: Path, programs: Path, metrics: AgentMetrics | None = None
    ) -> None:
        """`file` is read again when it has changed; `programs` is the directory of the programs that it names."""
        self._clock = clock
        self._objects = objects
        self._file = file
        self._programs = programs
        self._metrics = metrics or AgentMetrics()
        self._read: tuple[int, tuple[Provider, ...]] = 0, ()
        self._kept: dict[tuple[str, ...], _Kept] = {}
        self._asked: dict[tuple[str, ...], asyncio.Future[Places]] = {}

    async def places(self, pod: Object, repository: str) -> Places:
        """The credentials from all programs for this image; `repository` is its full name without a tag."""
        found: list[tuple[str, Credential]] = []
        for provider in self._providers():
            if not any(is_for(image, repository) for image in provider.images):
                continue
            try:
                found += await self._known(provider, pod, repository)
            except (ProviderFailed, BadCredentials, StatusError, Disconnected, OSError) as error:
                logger.warning("credential provider %s, for %s: %s", provider.name, repository, error)
        return found

    def _providers(self) -> Iterable[Provider]:
        try:
            changed = self._file.stat().st_mtime_ns
        except OSError:
            return ()
        if changed != self._read[0]:
            try:
                self._read = changed, read_providers(self._file, self._programs)
            except BadConfiguration as error:
                logger.warning("credential providers are not used: %s", error)
                self._read = changed, ()
        return self._read[1]

    async def _known(self, provider: Provider, pod: Object, repository: str) -> Places:
        account = None
        if provider.token is not None:
            if pod["spec"].get("serviceAccountName"):
                account = await self._account(provider, pod)
            if account is None and provider.token.required:
                return []
        who = _key(account, with_token=provider.token is not None and provider.token.cached_per == PER_TOKEN)
        for what in (repository, _registry(repository), EVERYTHING):
            kept = self._kept.get((provider.name, what, *who))
            if kept is not None and kept.until_s > self._clock.monotonic():
                return kept.places
        key = provider.name, repository, *who
        if key not in self._asked:
            task = self._asked[key] = asyncio.ensure_future(self._ask(provider, repository, account, who))
            task.add_done_callback(lambda _: self._asked.pop(key, None))
        return await shielded(self._asked[key])

    async def _account(self, provider: Provider, pod: Object) -> _Account | None:
        """The account to show to the program; None when it lacks an annotation that the program needs."""
        wanted, namespace, name = provider.token, namespace_of(pod), pod["spec"]["serviceAccountName"]
        assert wanted is not None
        found = await self._objects.get(uid_of(pod), SERVICE_ACCOUNT, namespace, name)
        if found is None:
            raise ProviderFailed(f'serviceaccount "{name}" not found')
        annotations = annotations_of(found)
        if not annotations.keys() >= set(wanted.needed_annotations):
            return None
        shown = {
            key: annotations[key]
            for key in (*wanted.needed_annotations, *wanted.further_annotations)
            if key in annotations
        }
        token = await self._objects.token(pod, wanted.audience, TOKEN_S)
        return _Account(Origin(uid_of(found), namespace, name, is_account=True), token.text, shown)

    async def _ask(self, provider: Provider, repository: str, account: _Account | None, who: tuple[str, ...]) -> Places:
        response = await self._run(provider, _request(provider, repository, account))
        auth = response.get("auth") or {}
        found = places(json.dumps(auth), account.origin if account else None, old=True)
        is_shared = provider.token is None or provider.token.cached_per != PER_TOKEN
        if account and is_shared and any(credential.password == account.token for _, credential in found):
            raise ProviderFailed("it returned the service account token as a password, which requires cacheType Token")
        kinds = {"Image": repository, "Registry": _registry(repository), "Global": EVERYTHING}
        if (what := kinds.get(str(response.get("cacheKeyType")))) is None:
            raise ProviderFailed(f"its cacheKeyType is not one of {', '.join(kinds)}")
        holds_s = duration_s(str(response["cacheDuration"])) if response.get("cacheDuration") else provider.cached_s
        if holds_s:
            self._keep((provider.name, what, *who), _Kept(self._clock.monotonic() + holds_s, found))
        return found

    def _keep(self, key: tuple[str, ...], response: _Kept) -> None:
        now_s = self._clock.monotonic()
        kept = [(old, known) for old, known in self._kept.items() if known.until_s > now_s and old != key]
        self._kept = dict([*kept[-RESPONSES_MAX + 1 :], (key, response)])

    async def _run(self, provider: Provider, request: Object) -> Mapping[str, Any]:
        began_s = self._clock.monotonic()
        try:
            response = await _respond(self._programs / provider.name, provider, request, self._clock)
        except ProviderFailed, OSError:
            self._metrics.provider_errors.add(provider.name)
            raise
        finally:
            self._metrics.providers.add(self._clock.monotonic() - began_s, provider.name)
        if response.get("apiVersion") != provider.version:
            raise ProviderFailed(f"it responded with {response.get('apiVersion')!r} instead of {provider.version}")
        return response


async def _respond(program: Path, provider: Provider, request: Object, clock: Clock) -> Mapping[str, Any]:
    process = await asyncio.create_subprocess_exec(
        program,
        *provider.arguments,
        env={**os.environ, **provider.variables},
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
    )
    try:
        output, errors = await within(clock, LIMIT_S, process.communicate(json.dumps(request).encode()))
    except TimeoutError:
        raise ProviderFailed(f"no response within {LIMIT_S:g} s") from None
    finally:
        if process.returncode is None:
            with suppress(ProcessLookupError):
                process.kill()
    if process.returncode:
        raise ProviderFailed(f"exit status {process.returncode}: {errors.decode(errors='replace').strip()}")
    try:
        response = json.loads(output)
    except ValueError:
        response = None
    if not isinstance(response, dict) or not isinstance(response.get("auth") or {}, dict):
        raise ProviderFailed("its output is not a CredentialProviderResponse in JSON")
    return response


def _request(provider: Provider, repository: str, account: _Account | None) -> Object:
    request: Object = {"kind": "CredentialProviderRequest", "apiVersion": provider.version, "image": repository}
    if account is not None:
        request["serviceAccountToken"] = account.token
        if account.annotations:
            request["serviceAccountAnnotations"] = dict(account.annotations)
    return request


def _registry(repository: str) -> str:
    return repository.partition("/")[0]


def _key(account: _Account | None, *, with_token: bool) -> tuple[str, ...]:
    """The key under which responses for this account are kept."""
    if account is None:
        return ()
    whose = account.origin.namespace, account.origin.name, account.origin.uid
    return *whose, json.dumps(account.annotations, sort_keys=True), account.token if with_token else ""
