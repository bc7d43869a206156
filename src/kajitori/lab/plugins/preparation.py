"""The interface of plugins that need to know the experiment."""

from kajitori.lab.demand import Mix
from kajitori.scheduler.framework import Plugin


class Prepared(Plugin):
    """A plugin that learns about the workload before a run."""

    def prepare(self, seed: int, mix: Mix) -> None:
        """Called once before a run, with its seed and the requests of its workload."""
        raise NotImplementedError
