"""The `Client` that connects to an API server over TLS."""

from kajitori.client.batching_wire import BatchingWire
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.client.measured_wire import MeasuredWire
from kajitori.client.service_accounts import AccountTokens, ActingWire
from kajitori.client.transport import Transport, TransportSettings
from kajitori.client.user_transport import UserTransport
from kajitori.client.verbs import WireClient
from kajitori.client.wire import Wire
from kajitori.kit.clock import Clock


class HttpClient(WireClient):
    """An asynchronous client with a small connection pool and no timers. `families` yields its metrics.

    With `acts`, each request is sent as the service account that the context variable `ACTING` names. Concurrent pod
    bindings are sent in batches; with `batches`, other small writes are too.
    """

    _transport_type: type[Transport] = UserTransport

    def __init__(
        self,
        access: ClusterAccess,
        clock: Clock,
        user_agent: str = "kajitori",
        settings: TransportSettings | None = None,
        *,
        acts: bool = False,
        batches: bool = False,
    ) -> None:
        settings = settings or TransportSettings()

        def wire_for(identity: ClusterAccess, all_writes: bool) -> Wire:
            plain = self._transport_type(identity, clock, user_agent, settings)
            return BatchingWire(plain, clock, settings, all_writes=all_writes)

        transport = wire_for(access, all_writes=batches and not acts)
        if acts:
            # Requests as a service account carry its token, so their connections must not have the client's identity.
            anonymous = ClusterAccess(
                server=access.server,
                certificate_authority=access.certificate_authority,
                tls_server_name=access.tls_server_name,
                insecure_skip_tls_verify=access.insecure_skip_tls_verify,
                proxy_url=access.proxy_url,
                socket=access.socket,
                origin=access.origin,
            )
            tokens = AccountTokens(WireClient(transport), clock)
            transport = ActingWire(transport, wire_for(anonymous, all_writes=batches), tokens)
        wire = MeasuredWire(transport, clock)
        super().__init__(wire)
        self.families = wire.families


class DirectClient(HttpClient):
    """An `HttpClient` for traffic within a cluster.

    It ignores the proxy variables, which are meant for registries, does not ask for gzip, and leaves retries to its
    caller's backoff.
    """

    _transport_type = Transport
