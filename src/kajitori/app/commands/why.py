"""Runs `kajitori why` with the user's kubeconfig, which may be that of any cluster."""

import asyncio
import os
import sys
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TypeVar

from kajitori.api.errors import StatusError, Unauthorized
from kajitori.api.manifests import objects_in
from kajitori.api.meta import Object
from kajitori.api.yaml_documents import YamlError
from kajitori.app.commands.options import WhyOptions
from kajitori.client.interface import Client, Disconnected
from kajitori.client.kubeconfig import ClusterAccess, Impersonation, KubeconfigError, read_user_kubeconfig
from kajitori.client.transport import Transport, TransportSettings
from kajitori.client.user_transport import UserTransport
from kajitori.client.verbs import WireClient
from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.clock import SystemClock
from kajitori.kit.errors import CommandError
from kajitori.why.access import explain_request
from kajitori.why.chain import Chain
from kajitori.why.explanation import Explanation, WhyError
from kajitori.why.facts.rbac import Request
from kajitori.why.manifests import explain_manifests
from kajitori.why.objects import explain_object
from kajitori.why.scan import Scan, scan
from kajitori.why.traffic import follow_connection, follow_url
from kajitori.why.view import View

T = TypeVar("T")


def why(options: WhyOptions, kind: str, name: str) -> Explanation:
    return _examine(options, lambda view, namespace: explain_object(view, kind, name, namespace))


def why_scan(options: WhyOptions, *, all_namespaces: bool) -> Scan:
    return _examine(options, lambda view, namespace: scan(view, "" if all_namespaces else namespace))


def why_url(options: WhyOptions, url: str) -> Chain:
    return _examine(options, lambda view, namespace: follow_url(view, url, namespace))


def why_connection(options: WhyOptions, source: str, target: tuple[str, str], port: str, protocol: str) -> Chain:
    return _examine(
        options, lambda view, own: follow_connection(view, (own, source), (target[0] or own, target[1]), port, protocol)
    )


def why_denied(options: WhyOptions, request: Request, *, all_namespaces: bool) -> Explanation:
    """`--as` names the user in question. The roles are read without it, because that user rarely may."""

    def ask(view: View, namespace: str) -> Awaitable[Explanation]:
        own = replace(request, user=options.user, namespace="" if all_namespaces else namespace)
        return explain_request(view, request if request.user else own)

    return _examine(replace(options, user=""), ask)


def _examine(options: WhyOptions, question: Callable[[View, str], Awaitable[T]]) -> T:
    def ask(transport: Transport, namespace: str) -> Awaitable[T]:
        upgrade = transport.upgrade if options.may_exec else None
        return question(View(WireClient(transport), upgrade=upgrade, kubectl=_kubectl(options)), namespace)

    return _connected(options, ask)


def _kubectl(options: WhyOptions) -> list[str]:
    """The command of a fix must reach the cluster that was examined. Only $KUBECONFIG can name several files, and
    kubectl then reads them by itself."""
    files = kubeconfig_files(options)
    is_listed = os.environ.get("KUBECONFIG") and not options.kubeconfig and not options.is_data_dir_explicit
    is_usual = is_listed or (not os.environ.get("KUBECONFIG") and files == [Path.home() / ".kube" / "config"])
    flags = {"kubeconfig": "" if is_usual else files[0].absolute(), "context": options.context, "as": options.user}
    return ["kubectl", *(f"--{name}={value}" for name, value in flags.items() if value)]


def user_access(options: WhyOptions) -> ClusterAccess:
    access = read_user_kubeconfig(kubeconfig_files(options), options.context)
    return replace(access, impersonated=Impersonation(options.user)) if options.user else access


def why_manifests(options: WhyOptions, files: Sequence[Path]) -> list[Explanation]:
    objects = [obj for file in files for obj in _read(file)]
    for obj in objects:
        if options.namespace and (own := obj["metadata"].get("namespace")) and own != options.namespace:
            raise CommandError(f"{obj['kind']} {obj['metadata']['name']} is in the namespace {own}: leave out -n")
    return query_cluster(options, lambda client, namespace: explain_manifests(client, objects, namespace))


def _read(file: Path) -> list[Object]:
    try:
        return list(objects_in(sys.stdin.read() + "\n" if str(file) == "-" else file))
    except (ValueError, YamlError) as error:
        raise CommandError(f"{file}: {error}") from error


def kubeconfig_files(options: WhyOptions) -> list[Path]:
    if options.kubeconfig:
        return [options.kubeconfig]
    own, listed = Layout(options.data_dir).kubeconfig, os.environ.get("KUBECONFIG", "")
    if options.is_data_dir_explicit:
        candidates = [own]
    elif listed:
        candidates = [Path(each) for each in listed.split(os.pathsep) if each]
    else:
        candidates = [own if os.access(own, os.R_OK) else Path.home() / ".kube" / "config"]
    if found := [path for path in candidates if os.access(path, os.F_OK)]:
        return found
    missing = ", ".join(map(str, candidates))
    raise CommandError(f"found no kubeconfig ({missing}): give --kubeconfig, or start a cluster with `kajitori up`")


def query_cluster(options: WhyOptions, question: Callable[[Client, str], Awaitable[T]]) -> T:
    return _connected(options, lambda transport, namespace: question(WireClient(transport), namespace))


def _connected(options: WhyOptions, question: Callable[[Transport, str], Awaitable[T]]) -> T:
    async def ask(namespace: str) -> T:
        try:
            return await question(transport, namespace)
        finally:
            await transport.close()

    try:
        access = user_access(options)
        transport = UserTransport(access, SystemClock(), "kajitori", TransportSettings())
    except (KubeconfigError, ValueError) as error:
        raise CommandError(str(error)) from error
    try:
        return asyncio.run(ask(options.namespace or access.namespace))
    except Unauthorized as error:
        raise CommandError(f"{access.server} rejected the kubeconfig's credentials: renew them") from error
    except (WhyError, StatusError) as error:
        raise CommandError(str(error)) from error
    except Disconnected as error:
        raise CommandError(f"{error}: check that the cluster is running (`kajitori status`)") from error
