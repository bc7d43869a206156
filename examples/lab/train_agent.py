"""Learns to scale a service by tabular Q-learning, and compares the result with two HPAs on unseen seeds.

Run it with `python examples/lab/train_agent.py`. It needs the extra `gym`.
"""

import sys
from pathlib import Path

import numpy as np

from kajitori.lab import ReplicaAgent, environment, run

EXPERIMENT = Path(__file__).with_name("waves.yaml")
LOAD_LEVELS = np.arange(0.3, 1.05, 0.05)
DISCOUNT, LEARNING_RATE = 0.9, 0.05


class Table(ReplicaAgent):
    """Its state is the load per replica, in steps of 5 %."""

    def __init__(self):
        self.values = np.zeros((len(LOAD_LEVELS) + 1, len(self.actions)))

    def observe(self, service):
        return [service.rate / service.capacity / service.replicas]

    def reward(self, service):
        """Idle capacity costs a little, and a late or failed request much."""
        return -max(0, 1 - service.utilization) - self.violation_cost * (service.late + service.failed)

    def state(self, observation):
        return np.searchsorted(LOAD_LEVELS, observation[0])

    def act(self, observation):
        return self.values[self.state(observation)].argmax()


def train(agent, episodes):
    rng = np.random.default_rng(0)
    env = environment(EXPERIMENT, agent, every="1m", nodes=[{"count": 2, "cpu": 16}], policies=["default"])
    env.reset(seed=0)  # the following episodes draw their seeds from this one
    for episode in range(episodes):
        (observation, _), is_over = env.reset(), False
        while not is_over:
            explores = rng.random() < 0.5 * (1 - episode / episodes)
            action = rng.integers(len(agent.actions)) if explores else agent.act(observation)
            following, reward, terminated, truncated, _ = env.step(action)
            values = agent.values[agent.state(observation)]
            values[action] += LEARNING_RATE * (
                reward + DISCOUNT * agent.values[agent.state(following)].max() - values[action]
            )
            observation, is_over = following, terminated or truncated
    env.close()


if __name__ == "__main__":
    agent = Table()
    train(agent, episodes=int(sys.argv[1]) if len(sys.argv) > 1 else 100)
    hpas = [{"name": name, "autoscaler": str(EXPERIMENT.with_name(f"{name}.yaml"))} for name in ("hpa-50", "hpa-80")]
    learned = {"name": "learned", "autoscaler": {"use": agent, "every": "1m"}}
    results = run(EXPERIMENT, nodes=[{"count": 2, "cpu": 16}], policies=[*hpas, learned], seeds="1-5", progress=False)
    sys.stdout.write(f"{results}\n")
