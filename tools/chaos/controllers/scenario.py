"""A scenario is plain data: it says what happens to a cluster, and is all that a run depends on."""

from dataclasses import dataclass
from pathlib import Path

import yaml

from kajitori.api.meta import Object
from kajitori.api.registry import built_in
from kajitori.api.resource import Resource

PLAY = "play"
"""The namespace of a scenario's objects."""
NODES = ("a", "b", "c")
RESOURCES = {resource.kind: resource for resource in built_in() if resource.stored_as is None}
WIDGET = RESOURCES["Widget"] = Resource(group="example.com", version="v1", kind="Widget", plural="widgets")
"""A custom resource, which only owns and is owned."""

Step = Object
"""`do` names a method of `steps.Steps`, and the other fields are its arguments."""


@dataclass(frozen=True, slots=True)
class Scenario:
    seed: int
    """Decides uids, generated names, and which requests an unreliable API server fails."""
    steps: list[Step]

    def to_yaml(self) -> str:
        """The scenario's file, with one entry for each step."""
        steps = (yaml.safe_dump(step, default_flow_style=True, sort_keys=False, width=110) for step in self.steps)
        return f"seed: {self.seed}\nsteps:\n" + "".join(f"- {step}" for step in steps)


def read_scenario(path: Path) -> Scenario:
    return Scenario(**yaml.safe_load(path.read_text()))


def namespace_for(kind: str) -> str:
    return PLAY if RESOURCES[kind].namespaced else ""
