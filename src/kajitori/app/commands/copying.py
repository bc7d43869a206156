"""`--from` of `kajitori test` and `kajitori up`: reads a cluster or a dump, and reports how its copy differs."""

import asyncio
import gc
import os
import time
from collections.abc import Sequence
from pathlib import Path

from kajitori.api.errors import Unauthorized
from kajitori.client.http import HttpClient
from kajitori.client.interface import Disconnected
from kajitori.client.kubeconfig import KubeconfigError, read_user_kubeconfig
from kajitori.client.kubeconfig_paths import kubectl_kubeconfigs
from kajitori.client.transport import TransportSettings
from kajitori.clone.build import Copy, build_copy
from kajitori.clone.files import read_dump
from kajitori.clone.live import read_cluster
from kajitori.clone.settings import WEBHOOK_PLUGINS
from kajitori.clone.source import CloneError, Source
from kajitori.cluster.datadir.flags import Flags
from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.clock import SystemClock
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.kit.terminal import printable
from kajitori.network.layout import USUAL_SERVICES
from kajitori.sim.groups import Nodes, shapes_of

_GENTLE = TransportSettings(connections=4, timeout_s=300.0)
"""The source may be in production. The timeout includes the wait for a connection."""


def copy_of(origin: str, other_nodes: Nodes, service_range: str = USUAL_SERVICES[4]) -> Copy:
    """`origin` is a path or, if there is no such file, the name of a context. Raises CommandError."""
    if not origin:  # such as an unset variable, which must not select the current context
        raise CommandError("--from is empty: name a context or a file")
    names, collects = [shape.name for shape in shapes_of(other_nodes)], gc.isenabled()
    gc.disable()  # all that is read is kept, so collections would only traverse it again and again
    try:
        source = read_dump(Path(origin)) if os.access(origin, os.F_OK) else asyncio.run(_read_context(origin))
        return build_copy(source, time.time(), service_range=service_range, other_nodes=names)
    except CloneError as error:
        raise CommandError(printable(str(error))) from error
    finally:
        if collects:
            gc.enable()


async def _read_context(context: str) -> Source:
    listed = kubectl_kubeconfigs()
    files = [path for path in listed if os.access(path, os.F_OK)]
    neither = f"--from {context}: there is no such file, and it is not a usable context"
    if not files:
        raise CloneError(f"{neither}: found no kubeconfig ({', '.join(map(str, listed))})")
    try:
        access = read_user_kubeconfig(files, context)
        client = HttpClient(access, SystemClock(), settings=_GENTLE)
    except (KubeconfigError, ValueError) as error:
        raise CloneError(f"{neither}: {error}") from error
    try:
        return await read_cluster(client, f"the context {context}")
    except Unauthorized as error:
        raise CloneError(f"{access.server} rejected the credentials of the context {context}: renew them") from error
    except Disconnected as error:
        raise CloneError(f"cannot read the context {context}: {error}") from error
    finally:
        await client.close()


def without_webhooks(arguments: Sequence[str]) -> tuple[str, ...]:
    """The API server's flags for a copy. A plugin that the user enables by name stays on."""
    flags, flag = Flags(arguments), "disable-admission-plugins"
    off = {*flags.list(flag), *(set(WEBHOOK_PLUGINS) - set(flags.list("enable-admission-plugins")))}
    others = (each for each in arguments if not each.startswith(f"--{flag}="))
    return (*others, *([f"--{flag}={','.join(sorted(off))}"] if off else []))


def show_report(copy: Copy, layout: Layout, *, is_temporary: bool = False) -> None:
    """Print the summary, and write the whole list into the data directory. Raises OSError."""
    path = layout.logs / "copy.txt"
    path.parent.mkdir(exist_ok=True)
    replace_file(path, copy.report.text().encode())
    lines = (printable(copy.headline), *(f"  {line}" for line in copy.report.summary()))
    until = " until the command ends" if is_temporary else ""
    progress("\n".join((*lines, f"each of these objects is listed in {path}{until}")))
