"""The controllers: each watches some kinds and reconciles their current state with the desired state.

`run.ControllerManager` runs them. The `sources` of a `controller.Controller` are the watches that trigger it. Its
`reconcile(key)` reads caches, gets its decisions from a pure `plan` function, and writes. There are no periodic
resyncs, only timers for deadlines, schedules and expiring tolerations.
"""

from typing import TYPE_CHECKING

from kajitori.kit.exports import export_lazily

if TYPE_CHECKING:
    from kajitori.controllers.context import BY_CONTROLLER as BY_CONTROLLER
    from kajitori.controllers.context import Context as Context
    from kajitori.controllers.controller import Controller as Controller
    from kajitori.controllers.controller import Source as Source
    from kajitori.controllers.controller import mapped as mapped
    from kajitori.controllers.controller import own as own
    from kajitori.controllers.controller import owned as owned
    from kajitori.controllers.run import ControllerManager as ControllerManager

export_lazily(
    __name__,
    {
        ".controller": "Controller Source own owned mapped",
        ".context": "Context BY_CONTROLLER",
        ".run": "ControllerManager",
    },
)
