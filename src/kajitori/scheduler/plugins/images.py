"""Prefers nodes that have a pod's images already, because the pod starts sooner there."""

import numpy as np

from kajitori.scheduler.framework import SCORE_MAX, Cluster, Score, Scores
from kajitori.scheduler.model.node_table import Mask, NodeTable
from kajitori.scheduler.model.pod_view import PodView

# Upstream's bounds: images below the first hardly matter, bytes above the second (for each container) add nothing.
LEAST_BYTES, MOST_BYTES = 23 << 20, 1000 << 20


class ImageLocality(Score):
    """Scores the bytes already present. Images that few nodes have count less, lest all pods gather on those nodes."""

    name = "ImageLocality"

    def score(self, pod: PodView, cluster: Cluster, feasible: Mask) -> Scores | None:
        nodes = cluster.nodes
        scores: Scores | None = nodes.while_nodes_stay(
            (self.name, pod.images, pod.image_volumes), lambda: _scores(pod, nodes)
        )
        return scores


def _scores(pod: PodView, nodes: NodeTable) -> Scores | None:
    present = np.zeros(nodes.rows)
    for image in (*pod.images, *pod.image_volumes):
        sizes = np.array([images.get(image, 0) for images in nodes.images])
        having = sum(image in images for images in nodes.images)
        present += np.floor(sizes * (having / max(len(nodes), 1)))
    most = MOST_BYTES * max(len(pod.images), 1)
    counted = np.clip(present, LEAST_BYTES, most) - LEAST_BYTES
    return np.floor(counted * SCORE_MAX / (most - LEAST_BYTES)) if counted.any() else None
