"""A component's connection to the API server: with the identity that `up` created for it, or with a user's
kubeconfig."""

from dataclasses import replace
from urllib.parse import urlsplit

from kajitori.client.http import DirectClient, HttpClient
from kajitori.client.kubeconfig import ClusterAccess, KubeconfigError, read_kubeconfig
from kajitori.client.transport import TransportSettings
from kajitori.cluster.component_options import ComponentOptions
from kajitori.cluster.credentials.identities import CONTROL_PLANE, DNS, INGRESS, PROXY, SCHEDULER, SIMULATOR
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError
from kajitori.kit.shares import spare_for
from kajitori.kit.system.sockets import HAS_UNIX_SOCKETS
from kajitori.kit.system.support import go_platform
from kajitori.kit.version import VERSION

_AGENTS = {CONTROL_PLANE: "kube-controller-manager", SCHEDULER: "kube-scheduler", PROXY: "kube-proxy"}


_MANY_CONNECTIONS = 64
"""For processes that write for the whole cluster. Writes that arrive together share one transaction of the store, so
that a pod costs a fifth less than over 8 connections."""


def client_of(options: ComponentOptions, identity: str, clock: Clock, *, acts: bool = False) -> HttpClient:
    """The client for a component; `identity` names a file of `app.prepare`. Raises CommandError.

    With `acts`, that identity only watches and requests tokens; everything else is done as the service accounts.
    """
    access = access_of(options, identity)
    batches = bool(access.socket) and (acts or identity in (SCHEDULER, SIMULATOR))
    client_type = HttpClient if access.provider else DirectClient
    return client_type(access, clock, _agent(identity), transport_settings(identity), acts=acts, batches=batches)


def transport_settings(identity: str) -> TransportSettings:
    """The connections of a component, of which one namespace never holds all."""
    each = _MANY_CONNECTIONS if identity in (CONTROL_PLANE, SCHEDULER, SIMULATOR) else TransportSettings().connections
    return TransportSettings(connections=each, spare_connections=spare_for(each))


def _agent(identity: str) -> str:
    """The name that managedFields and audit logs show for a component's writes. It is upstream's for the same work,
    because others look for it (Argo CD's `managedFieldsManagers`, for example).
    """
    name = f"kajitori-{identity}" if identity in (DNS, INGRESS, SIMULATOR) else _AGENTS.get(identity, "kubelet")
    return f"{name}/{VERSION} ({go_platform()})"


def access_of(options: ComponentOptions, identity: str) -> ClusterAccess:
    """The address of the API server, and the credentials for it. Raises CommandError."""
    if options.master and not options.kubeconfig:
        return ClusterAccess(server=_url(options.master, ClusterAccess(server="")))
    try:
        layout = Layout(options.data_dir)
        access = read_kubeconfig(options.kubeconfig or layout.identity(identity))
    except KubeconfigError as error:
        raise CommandError(str(error)) from error
    if options.master:
        return replace(access, server=_url(options.master, access))
    is_beside = not options.kubeconfig and (not options.node or _is_beside_its_server(layout, options.node))
    return replace(access, socket=str(layout.api_socket)) if is_beside and HAS_UNIX_SOCKETS else access


def _is_beside_its_server(layout: Layout, node: str) -> bool:
    """Whether a node agent may use the Unix socket. With a load balancer, it has to reach the other servers when this
    one is unhealthy. Further nodes stand for machines of their own, and keep their source IPs and their outages."""
    record = require_record(layout)
    return not record.has_switch and record.number_of(node) == 1


def _url(address: str, access: ClusterAccess) -> str:
    """The URL of an address. Without a scheme, a CA or a certificate makes it https, as upstream does."""
    found = address
    if "://" not in address:
        secure = access.certificate_authority or access.client_certificate or access.insecure_skip_tls_verify
        found = f"{'https' if secure else 'http'}://{address}"
    url = urlsplit(found)
    if url.scheme not in ("http", "https") or not url.hostname:
        raise CommandError(f"--master {address}: is not the address of an API server, such as https://10.0.0.1:6443")
    return found
