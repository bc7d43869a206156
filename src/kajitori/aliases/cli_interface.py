"""The former path of the errors and options of commands."""

from kajitori.app.commands.options import HistoryQuery, JoinOptions, LabOptions, UpOptions, WhyOptions
from kajitori.cluster.component_options import ComponentOptions
from kajitori.images.options import DockerfileOptions
from kajitori.kit.errors import CannotRun, CommandError

__all__ = [
    "CannotRun",
    "CommandError",
    "ComponentOptions",
    "DockerfileOptions",
    "HistoryQuery",
    "JoinOptions",
    "LabOptions",
    "UpOptions",
    "WhyOptions",
]
