"""The conditions with which a Node reports work that it keeps failing to do."""

from kajitori.api.meta import Object, condition_of

NETWORK_PROBLEM = "NetworkProblem"
KUBELET_PROBLEM = "KubeletProblem"


def describe_problems(node: Object) -> str:
    """What fails on the node, and why; "" if nothing does."""
    conditions = (condition_of(node, each) or {} for each in (NETWORK_PROBLEM, KUBELET_PROBLEM))
    return "; ".join(each.get("message") or each["type"] for each in conditions if each.get("status") == "True")
