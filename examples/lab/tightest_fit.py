from kajitori.lab import Score, scaled


class TightestFit(Score):
    """Prefers the node that has the least CPU left after the pod."""

    def score(self, pod, cluster, feasible):
        nodes = cluster.nodes
        left = nodes.allocatable_of("cpu") - nodes.requested_of("cpu") - pod.requests.get("cpu", 0)
        return scaled(left, feasible, reverse=True)
