"""Connects the webhooks of an operator's manifests to its local process, as controller-runtime's envtest does."""

import asyncio
from base64 import b64encode
from contextlib import suppress
from copy import deepcopy
from functools import partial
from pathlib import Path

from kajitori.api.errors import NotFound
from kajitori.api.meta import Object, name_of
from kajitori.apiserver.authn.pki import Pair, issue_serving
from kajitori.apiserver.http.protocol import Application
from kajitori.apiserver.requests.info import request_info
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import Request
from kajitori.apiserver.server import ApiServer
from kajitori.explore.runs.clusters import ADDRESS
from kajitori.explore.runs.process import OperatorProcess

_RESOURCES = ("mutatingwebhookconfigurations", "validatingwebhookconfigurations", "customresourcedefinitions")


def write_certificate(folder: Path, ca: Pair, now_s: float) -> None:
    pair = issue_serving(ca, "webhook", (ADDRESS, "localhost"), now_s)
    folder.mkdir(parents=True, mode=0o700)
    for name, content in {"tls.crt": pair.certificate, "tls.key": pair.key, "ca.crt": ca.certificate}.items():
        (folder / name).write_bytes(content)


def with_local_webhooks(obj: Object, port: int, ca: bytes) -> Object:
    """A webhook configuration or CRD with the local port in place of each Service. URLs stay."""
    obj = deepcopy(obj)
    for webhook in _list_service_webhooks(obj):
        path = webhook["clientConfig"]["service"].get("path") or ""
        webhook["clientConfig"] = {"url": f"https://{ADDRESS}:{port}{path}", "caBundle": b64encode(ca).decode()}
    return obj


def _list_service_webhooks(obj: Object) -> list[Object]:
    conversion = obj.get("spec", {}).get("conversion", {}).get("webhook") or {}
    return [each for each in (*(obj.get("webhooks") or ()), conversion) if each.get("clientConfig", {}).get("service")]


class Webhooks:
    """`certificate` identifies the operator's own requests."""

    def __init__(self, port: int, ca: bytes, certificate: bytes, operator: OperatorProcess) -> None:
        self._port = port
        self._ca = ca
        self._certificate = certificate
        self._operator = operator
        self._server: ApiServer | None = None

    async def redirect(self, server: ApiServer) -> None:
        """Redirect the existing webhooks, and from now on those that the test adds."""
        self._server = server
        change = partial(with_local_webhooks, port=self._port, ca=self._ca)
        await server.objects.caught_up()
        for resource in [each for each in server.registry if each.plural in _RESOURCES]:
            for obj in [each for each in server.objects.cached_list(resource) if _list_service_webhooks(each)]:
                with suppress(NotFound):
                    await server.objects.update(resource, name_of(obj), "", change)
        await server.objects.caught_up()

    async def is_listening(self) -> bool:
        try:
            _, writer = await asyncio.open_connection(ADDRESS, self._port)
        except OSError:
            return False
        writer.close()
        return True

    def around(self, application: Application) -> Application:
        """The test's requests wait during a restart: that a stopped operator serves no webhook is not its bug."""

        async def respond(request: Request) -> Response:
            if self._server is None or request.certificate == self._certificate:
                return await application(request)
            await self._operator.wait_for_restart()
            ends = self._operator.ends
            response = await application(request)
            if response.status >= 500 and await self._operator.has_ended_since(ends):
                await self._operator.wait_for_restart()
                response = await application(request)
            if request.method != "GET" and request_info("GET", request.path, request.query).resource in _RESOURCES:
                await self.redirect(self._server)
            return response

        return respond
