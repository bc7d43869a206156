"""Runs an experiment of the laboratory in the test's own process."""

from kajitori import lab
from kajitori.lab.engine.simulation import simulate


def simulated(source, **overrides):
    """The run of the first policy with the first seed."""
    experiment = lab.load(source, **overrides)
    return simulate(experiment, experiment.policies[0], experiment.seeds[0], lambda _: None)
