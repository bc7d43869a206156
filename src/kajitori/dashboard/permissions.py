"""Asks the API server which actions the user may take, so that the page can disable the others."""

import asyncio

import orjson

from kajitori.api.errors import BadRequest
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.params import Params, Target

ACTIONS_MAX = 8
_REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"


async def denied(cluster: Cluster, params: Params) -> list[str]:
    """The `actions` on an object or collection that the user may not take. Each is VERB or VERB/SUBRESOURCE."""
    target, actions = Target.of(params), params.texts("actions")
    if len(actions) > ACTIONS_MAX:
        raise BadRequest(f"actions may have at most {ACTIONS_MAX} items")
    group, name = target.api_version.rpartition("/")[0], params.segment("name")
    subject = {"group": group, "resource": target.plural, "namespace": target.namespace, "name": name}

    async def is_allowed(action: str) -> bool:
        verb, _, subresource = action.partition("/")
        review = {
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": {**subject, "verb": verb, "subresource": subresource}},
        }
        return bool((await cluster.json(_REVIEWS, method="POST", body=orjson.dumps(review)))["status"].get("allowed"))

    verdicts = await asyncio.gather(*map(is_allowed, actions))
    return [action for action, verdict in zip(actions, verdicts, strict=True) if not verdict]
