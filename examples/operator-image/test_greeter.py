"""Builds the operator's image from its Dockerfile, deploys it with its own RBAC rules, and tests it."""

from pathlib import Path

import pytest

pytest_plugins = ["kajitori.testing.fixtures"]
HERE = Path(__file__).parent
GREETING = "{apiVersion: example.com/v1, kind: Greeting, metadata: {name: first}, spec: {to: world}}"


@pytest.mark.cluster(containers=True, images=[HERE / "base.toml", f"greeter:1={HERE}"])
def test_a_greeting_has_a_config_map_that_follows_it(cluster):
    cluster.apply(HERE / "operator.yaml")
    cluster.apply(GREETING)
    cluster.until("configmap", "first", lambda found: found["data"]["text"] == "Hello, world!", within_s=240)
    cluster.apply(GREETING.replace("world", "again"))
    cluster.until("configmap", "first", lambda found: found["data"]["text"] == "Hello, again!", within_s=240)
