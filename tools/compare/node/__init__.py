"""Runs the same seeded pods on upstream's kubelet and on ours, and compares what happens to them.

`cases` generates the pods, and `manifests` turns them into objects. `trial` creates them, disturbs each once and
describes the outcome. It runs on a real node (`real_node`, started by `kubelets`) or in virtual time (`replay`).
"""

from tools.compare.node.command import main

__all__ = ["main"]
