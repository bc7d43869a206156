"""The place of a worker in an API server with several processes. The main process passes it in the environment."""

import json
import os
from dataclasses import asdict, dataclass

from kajitori.kit.system.processes import end_with_parent
from kajitori.kit.system.signals import SIGKILL

_VARIABLE = "KAJITORI_APISERVER_WORKER"


@dataclass(frozen=True, slots=True, kw_only=True)
class Worker:
    """`flags` and `log_level` are those on the main process's command line."""

    number: int
    identity: str
    parent: int
    flags: list[str]
    log_level: str
    memory: int
    """This and the next three are inherited descriptors."""
    calls: int
    connections: int
    store: int | None
    """None for etcd, to which each worker connects itself."""

    def environment(self) -> dict[str, str]:
        return {_VARIABLE: json.dumps(asdict(self))}

    def die_with_parent(self) -> None:
        """There is no graceful stop then: a new main process accepts writes that this worker's reads would miss."""
        end_with_parent(SIGKILL, parent=self.parent)


def this_worker() -> Worker | None:
    """None in any other process."""
    text = os.environ.get(_VARIABLE)
    return Worker(**json.loads(text)) if text else None
