"""Starts the components. The first time they are forks of the supervisor, and share the modules that most of them need.

The design and its measurements are in docs/internals/decisions/0027-forked-components.md.
"""

import gc
import importlib
import logging
import os
from collections.abc import Mapping, Sequence
from functools import partial
from typing import NamedTuple

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.stalls.heartbeat import Heartbeat
from kajitori.cluster.supervisor.forking import Launch, can_fork, fork_command
from kajitori.kit import shortcuts
from kajitori.kit.error_text import one_line
from kajitori.kit.log import open_output
from kajitori.kit.system.children import Process
from kajitori.kit.system.resources import cores
from kajitori.kit.system.support import FORKS

SHARED = (
    "email.utils",
    "kajitori.api.gateway.definitions",
    "kajitori.api.registry",
    "kajitori.app.components.run",
    "kajitori.app.settings.secure_defaults",
    "kajitori.cluster.credentials.access",
    "kajitori.app.wiring.component_status",
    "kajitori.app.wiring.ports",
    "kajitori.cluster.credentials.prepare",
    "kajitori.cli.commands.components",
    "kajitori.cli.main",
    "kajitori.client.cache",
    "kajitori.client.events",
    "kajitori.kit.system.event_loop",
    "kajitori.kubelet.node.machine",
    "kajitori.serving.port",
)
"""Modules that at least two of the API server, the controllers and the node agent import. None may start a thread, open
a file for good, or keep a value that must differ between processes."""

logger = logging.getLogger("kajitori.supervisor")


class Started(NamedTuple):
    """A running process, and the descriptor on which it reports that it is ready."""

    process: Process
    reader: int
    heartbeat: Heartbeat | None


def import_shared() -> None:
    """A module that cannot be imported is left to the components, which report it in their own logs."""
    try:
        for name in SHARED if FORKS and shortcuts.is_on("forks") else ():
            importlib.import_module(name)
    except ImportError as error:
        logger.warning("the components cannot share their modules: %s", error)
    finally:
        gc.freeze()  # a collection in a fork would write to every page of these objects, and so copy it


def start_component(
    name: str,
    command: Sequence[str],
    layout: Layout,
    launch: Launch,
    *,
    is_watched: bool = True,
    suspects: Mapping[str, float] | None = None,
) -> Started:
    """Raises OSError."""
    layout.logs.mkdir(parents=True, exist_ok=True)
    with open_output(layout.errors(name)) as errors:
        reader, writer = os.pipe()
        heartbeat = Heartbeat.create(suspects) if is_watched else None
        try:
            process = launch(command, errors.fileno(), writer, heartbeat.descriptor if heartbeat else None)
        except OSError:
            os.close(reader)
            os.close(writer)
            if heartbeat:
                heartbeat.close()
            raise
    os.close(writer)
    return Started(process, reader, heartbeat)


def fork_components(commands: Mapping[str, Sequence[str]], layout: Layout) -> dict[str, Started]:
    """Start as many components as possible; the supervisor executes the others. Raises SystemExit in each fork.

    Without a core for each component, the controllers leave theirs to the API server until it is ready.
    """
    started: dict[str, Started] = {}
    lacks_cores = len(commands) > cores()
    for name, command in commands.items() if can_fork() else ():
        awaited = started.get("apiserver") if lacks_cores and name == "controllers" else None
        launch = partial(fork_command, ends_with_parent=True, after=awaited.reader if awaited else None)
        try:
            started[name] = start_component(name, command, layout, launch)
        except OSError as error:
            logger.warning("cannot fork %s: %s", name, one_line(error))
    return started
