"""Runs `kajitori why` with the user's kubeconfig, which may be that of any cluster."""

import asyncio
import os
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, replace
from pathlib import Path

from kajitori.api.errors import StatusError, Unauthorized
from kajitori.api.times import timestamp
from kajitori.app.commands.options import WhyOptions
from kajitori.app.commands.why_datastore import watch_datastore
from kajitori.client.interface import Client, Disconnected
from kajitori.client.kubeconfig import ClusterAccess, KubeconfigError, read_kubeconfig, read_user_kubeconfig
from kajitori.client.transport import TransportSettings
from kajitori.client.user_transport import UserTransport
from kajitori.client.verbs import WireClient
from kajitori.cluster.datadir.known_clusters import describe_next_step, existing_clusters, option_unless_default
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import is_running
from kajitori.cluster.datadir.record import require_record
from kajitori.cluster.etcd.stopped_api import find_stopped_api
from kajitori.cluster.host.processes import read_stalls
from kajitori.cluster.host.stopped import start_command
from kajitori.kit.clock import SystemClock
from kajitori.kit.console import warn
from kajitori.kit.errors import CommandError
from kajitori.kit.translations import Message
from kajitori.why.dumps import DumpView
from kajitori.why.explanation import WhyError
from kajitori.why.facts.names import listed
from kajitori.why.masking import hide_credentials
from kajitori.why.questions import Question, ReadFailed, Response, respond
from kajitori.why.view import READS_MAX, NotInDump, View


def ask_cluster(options: WhyOptions, question: Question) -> Response:
    """Raises CommandError and BadArguments."""
    groups: tuple[str, ...] = ()
    # The user in question may rarely read the roles. A client of MCP always reads as the server's user.
    if question.request and question.user and not options.has_other_shell:
        groups = options.overrides.as_groups
        own = replace(options.overrides, as_uid="", as_groups=(), as_user_extra=())
        options = replace(options, user="", overrides=own)

    async def ask(transport: UserTransport, namespace: str) -> Response:
        upgrade = transport.upgrade if options.may_exec else None
        view = View(WireClient(transport), upgrade=upgrade, kubectl=kubectl_command(options))
        view.cluster_option = option_unless_default(layout.root) if layout else ""
        responding = asyncio.ensure_future(_respond(question, view, namespace, groups))
        watching = asyncio.ensure_future(watch_datastore(WireClient(transport), layout, SystemClock()))
        await asyncio.wait((responding, watching), return_when=asyncio.FIRST_COMPLETED)
        if not responding.done():
            responding.cancel()
            watching.result()
        watching.cancel()
        return responding.result()

    if layout := find_local_cluster(options):
        _check_local_cluster(layout)
    return _connected(options, ask)


def _check_local_cluster(layout: Layout) -> None:
    """Name the stalled and stopped processes of a cluster on this machine, if the API depends on them and so cannot
    show them. Raises ReadFailed."""
    with suppress(CommandError, OSError):
        for name, stall in read_stalls(layout, require_record(layout)).items():
            warn(f"{name} is stalled: {stall}; see `kajitori logs {name}`")
    if problem := asyncio.run(describe_stopped_api(layout)):
        raise ReadFailed(Message(t"the state is unknown, because {problem}"))


def find_local_cluster(options: WhyOptions) -> Layout | None:
    """Return the running cluster on this machine that the kubeconfig leads to; None for any other."""
    with suppress(CommandError, OSError, KubeconfigError, ValueError):
        files = kubeconfig_files(options)
        server = user_access(options).server
        for layout in map(Layout, (*(each.parent for each in files), *existing_clusters())):
            if (
                os.access(layout.record, os.R_OK)
                and is_running(layout)
                and read_kubeconfig(layout.kubeconfig).server == server
            ):
                return layout
    return None


async def describe_stopped_api(layout: Layout) -> str | None:
    """Return which stopped component keeps the API server from responding, with its fix; None if none does."""
    if not (stopped := await find_stopped_api(layout, SystemClock())):
        return None
    if stopped == "apiserver":
        return Message(t"the API server is stopped: run `{start_command(layout, stopped)}`")
    return Message(t"etcd is stopped: run `{start_command(layout, stopped)}`")


def ask_dump(path: Path, question: Question) -> Response:
    """Without a namespace, a scan covers the whole dump. Raises CommandError and BadArguments."""
    from kajitori.clone.files import read_dump  # slow to import
    from kajitori.clone.source import CloneError

    try:
        dump = read_dump(path, with_logs=True, with_long_logs=bool(question.words))
        view = DumpView(dump)
        if not question.words:
            view.verify_scope(question.namespace)
        response = asyncio.run(_respond(question, view, "default" if question.words else ""))
    except NotInDump as error:
        raise CommandError(f"{path} does not cover this kind in this namespace: check -n") from error
    except (CloneError, WhyError, StatusError) as error:
        raise CommandError(hide_credentials(str(error))) from error
    if not isinstance(response.result, list):
        counts = f"objects: {len(dump.objects)}, logs: {len(dump.logs)}, skipped: {len(dump.skipped)}"
        response.result.notes.insert(0, Message(t"the dump was examined as of {timestamp(view.now_s)} ({counts})"))
        if view.manifests:
            response.result.notes.insert(
                1, Message(t"workloads without a status were not checked: {listed(view.manifests)}")
            )
    return response


async def _respond(question: Question, view: View, namespace: str, groups: tuple[str, ...] = ()) -> Response:
    with reporting_failed_reads(view.failures):
        return await respond(question, view, namespace, groups=groups)


@contextmanager
def reporting_failed_reads(failures: Sequence[str] = ()) -> Iterator[None]:
    """Raises ReadFailed for an error that leaves the state unknown, and for any after one of the `failures`."""
    try:
        yield
    except Unauthorized as error:
        raise ReadFailed(Message("the state is unknown: the server rejected the credentials: renew them")) from error
    except Disconnected as error:
        raise ReadFailed(
            Message(t"the state is unknown: {error}: check that the cluster is running and reachable")
        ) from error
    except (StatusError, WhyError) as error:
        is_failure = isinstance(error, StatusError) and (error.status_code >= 500 or error.status_code in (410, 429))
        if is_failure or failures:
            raise ReadFailed(Message(t"the state is unknown: {hide_credentials(str(error))}")) from error
        raise


def kubectl_command(options: WhyOptions) -> list[str]:
    """The command of a fix must reach the cluster that was examined; empty if that would show a credential. Only
    $KUBECONFIG can name several files."""
    given = asdict(options.overrides)
    if given["token"] or given["password"] or "@" in given["proxy_url"] + given["server"]:
        return []
    files = [str(each.absolute()) for each in kubeconfig_files(options)]
    if options.target.is_that_of_kubectl and not options.has_other_shell:
        files = []
    words = ["env", f"KUBECONFIG={os.pathsep.join(files)}", "kubectl"] if len(files) > 1 else ["kubectl"]
    del given["request_timeout_s"]
    flags = {"kubeconfig": files[0] if len(files) == 1 else "", "context": options.target.context, "as": options.user}
    for name, value in (flags | {"as_group": given.pop("as_groups")} | given).items():
        values = value if isinstance(value, tuple) else ["true" if value is True else value]
        words += [f"--{name.replace('_', '-')}={each}" for each in values if each]
    return words


def user_access(options: WhyOptions) -> ClusterAccess:
    overrides = replace(options.overrides, as_user=options.user)
    return read_user_kubeconfig(kubeconfig_files(options), options.target.context, overrides)


def has_kubeconfig(options: WhyOptions) -> bool:
    try:
        return bool(kubeconfig_files(options))
    except CommandError:
        return False


def kubeconfig_files(options: WhyOptions) -> list[Path]:
    """Return those of the target's files that exist. Raises CommandError without one, unless --server replaces it."""
    target = options.target
    found = [path for path in target.kubeconfigs if os.access(path, os.F_OK)]
    if found or (options.overrides.server and not target.is_selected):
        return found
    missing = ", ".join(map(str, target.kubeconfigs))
    raise CommandError(f"found no kubeconfig ({missing}): give --kubeconfig, or {describe_next_step(target.data_dir)}")


def query_cluster[T](options: WhyOptions, question: Callable[[Client, str], Awaitable[T]]) -> T:
    return _connected(options, lambda transport, namespace: question(WireClient(transport), namespace))


def _connected[T](options: WhyOptions, question: Callable[[UserTransport, str], Awaitable[T]]) -> T:
    async def ask(namespace: str) -> T:
        try:
            return await question(transport, namespace)
        finally:
            await transport.close()

    try:
        access = user_access(options)
        transport = UserTransport(access, SystemClock(), "kajitori", TransportSettings(connections=READS_MAX))
    except (KubeconfigError, ValueError) as error:
        raise CommandError(str(error)) from error
    try:
        return asyncio.run(ask(options.namespace or access.namespace))
    except Unauthorized as error:
        raise CommandError(f"{access.server} rejected the kubeconfig's credentials: renew them") from error
    except (WhyError, StatusError) as error:
        raise CommandError(hide_credentials(str(error))) from error
    except Disconnected as error:
        raise CommandError(f"{error}: check that the cluster is running (`kajitori status`)") from error
