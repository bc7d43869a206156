"""Sets up the port on which a component serves its health and metrics: address, certificate, and who may read them."""

import asyncio
import json
import ssl
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.app.wiring.self_signed import certificate_with_key
from kajitori.client.events import DROPPED
from kajitori.client.http import HttpClient
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.cluster.component_options import ComponentOptions
from kajitori.cluster.credentials.access import access_of
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import read_record
from kajitori.kit import process_metrics
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError
from kajitori.kit.exposition import Metrics
from kajitori.kit.files import private_copy
from kajitori.kit.health import Health
from kajitori.kit.http_messages import Request, Response
from kajitori.kit.version import build_info, served_version
from kajitori.serving.about import About
from kajitori.serving.certified_callers import CertifiedCallers
from kajitori.serving.guard import OPEN_PATHS, Guard
from kajitori.serving.handshake import ask_for_certificates, new_server_context
from kajitori.serving.port import Page, StatusPort
from kajitori.serving.profiles import Profiles
from kajitori.serving.renewed_tls import renewed_context


@dataclass(frozen=True, slots=True, kw_only=True)
class PortSettings:
    """The port for a component's health and metrics; 0 for none. Missing values are generated, or taken from the
    cluster."""

    port: int
    address: str = ""
    certificate: Path | None = None
    key: Path | None = None
    client_cas: Path | None = None
    open_paths: tuple[str, ...] = OPEN_PATHS


@dataclass(frozen=True, slots=True)
class Status:
    """A component's health, metrics and pages. The component adds its own checks and metrics before they are served."""

    client: HttpClient
    """The client with the component's identity, which also checks who may read the pages."""
    name: str
    """Upstream's name of the same component."""
    flags: tuple[str, ...] = ()
    """The options as given: `--name=value`."""
    health: Health = field(default_factory=Health)
    metrics: Metrics = field(default_factory=Metrics)
    pages: dict[str, Page] = field(default_factory=dict)
    """Further pages by path."""

    def __post_init__(self) -> None:
        self.metrics.register(build_info(), DROPPED.family, *process_metrics.families(), *self.client.families())

    async def serve(self, options: ComponentOptions, identity: str, settings: PortSettings, clock: Clock) -> None:
        """Serve over TLS until cancelled; `identity` names the component as in `app.prepare`. Raises CommandError."""
        if not settings.port:
            await asyncio.Event().wait()
        guard = Guard(self.client, clock, settings.open_paths)
        tls = _tls(settings, lambda: access_of(options, identity))
        callers = _callers(settings, lambda: access_of(options, identity), clock)
        about = About(
            clock, self.name, served_version(), self.flags, ("/healthz", "/livez", "/metrics", "/readyz", *self.pages)
        )
        pages = {**self.pages, **Profiles(clock).pages()}
        port = StatusPort(clock, self.health, self.metrics, guard=guard, callers=callers, about=about, pages=pages)
        await port.run(settings.address or _address(options), settings.port, tls)


def configuration_page(name: str, document: Object) -> Page:
    """The page `/configz` with the configuration of a component, as upstream's components serve it."""
    headers = {"X-Content-Type-Options": "nosniff"}
    response = Response(json.dumps({name: document}).encode(), "application/json", headers=headers)

    async def page(_request: Request) -> Response:
        return response

    return page


def _address(options: ComponentOptions) -> str:
    """The address to listen on. A control plane without nodes serves only this machine, as its API server does."""
    record = None if options.elsewhere else read_record(Layout(options.data_dir))
    return "127.0.0.1" if record and not record.nodes else "0.0.0.0"  # noqa: S104


def _ca(access: Callable[[], ClusterAccess]) -> bytes:
    try:
        return access().certificate_authority
    except CommandError as error:
        raise ValueError(str(error)) from error


def _callers(settings: PortSettings, access: Callable[[], ClusterAccess], clock: Clock) -> CertifiedCallers:
    if settings.client_cas:
        return CertifiedCallers.trusting(clock, settings.client_cas)
    origin = access().origin
    return CertifiedCallers(clock, origin.files if origin else (), lambda: _ca(access))


def _tls(settings: PortSettings, access: Callable[[], ClusterAccess]) -> ssl.SSLContext:
    """The TLS settings, which follow their files. Without a given certificate the component signs its own, as
    upstream's components do."""
    own = None if settings.certificate else certificate_with_key()

    def make() -> ssl.SSLContext:
        context = new_server_context()
        if own is None:
            assert settings.certificate is not None
            context.load_cert_chain(settings.certificate, settings.key)
        else:
            with private_copy(own) as pair:
                context.load_cert_chain(pair)
        if settings.client_cas:
            context.load_verify_locations(settings.client_cas)
        elif ca := _ca(access):
            context.load_verify_locations(cadata=ca.decode())
        ask_for_certificates(context)
        return context

    given = [file for file in (settings.certificate, settings.key, settings.client_cas) if file]
    origin = access().origin
    try:
        return renewed_context((*given, *(origin.files if origin else ())), make)
    except ssl.SSLError as error:
        files = ", ".join(map(str, given))
        raise CommandError(f"health and metrics cannot be served over TLS ({error}): check {files}") from error
