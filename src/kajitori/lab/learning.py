"""Makes an experiment an environment for reinforcement learning."""

from collections.abc import Mapping
from importlib.util import find_spec
from pathlib import Path
from typing import Any

from kajitori.configuration.section import BadConfiguration
from kajitori.kit.console import progress
from kajitori.kit.installation import extra_command
from kajitori.kit.terminal import printable
from kajitori.lab.inputs.engines import REQUESTS
from kajitori.lab.inputs.experiment import REAL, Experiment, loaded
from kajitori.lab.services.agents import Agent, PlacementAgent, QueueAgent, ReplicaAgent


def environment(
    experiment: str | Path | Mapping[str, Any] | Experiment,
    agent: Agent | None = None,
    *,
    every: str = "15s",
    **overrides: Any,
) -> Any:
    """A `gymnasium.Env` whose episodes are runs of the experiment's first policy, paused at each decision.

    The `agent` defines the observations, actions and rewards: by default a `ReplicaAgent` if the experiment has
    services, and otherwise a `PlacementAgent`. Replicas are decided `every` period. `overrides` are those of `load`.
    Raises BadConfiguration, and ImportError without the extra `gym`.
    """
    if not find_spec("gymnasium"):
        raise ImportError(f"an environment needs Gymnasium: {extra_command('gym')}")
    from kajitori.lab.services.gym_environment import Environment

    experiment = loaded(experiment, overrides)
    agent = agent or (ReplicaAgent() if experiment.services else PlacementAgent())
    if not isinstance(agent, Agent):
        raise TypeError(f"{agent!r} is no agent: pass an instance of ReplicaAgent, PlacementAgent or QueueAgent")
    if experiment.points:
        raise BadConfiguration(f"{experiment.name}: a sweep has several experiments: pass one of load(...).points")
    if experiment.mode == REAL:
        raise BadConfiguration(f"{experiment.name}: an environment runs in virtual time: pass mode='fast'")
    if isinstance(agent, ReplicaAgent) and not experiment.services:
        raise BadConfiguration(f"{experiment.name}: the workload has no service to scale: pass a PlacementAgent")
    if isinstance(agent, QueueAgent) and not experiment.policies[0].queue:
        raise BadConfiguration(f"{experiment.name}: the first policy has no queue to replace: pass policies=['fifo']")
    if experiment.engine == REQUESTS and "engine" not in experiment.given:
        note = "episodes simulate single requests; engine='formulas' is faster, but has no calls, limits or users"
        progress(printable(f"note: {note}"))
    return Environment(experiment, agent, every)
