"""Asks the API server which actions the user may take, so that the page can disable the others."""

import asyncio

import orjson

from kajitori.api.errors import BadRequest
from kajitori.api.meta import Object
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.params import Params, Target

ACTIONS_MAX = 8
_REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
_RULES = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews"


async def is_allowed(cluster: Cluster, attributes: Object) -> bool:
    """`attributes` are the resourceAttributes of an access review. Raises StatusError."""
    spec = {"resourceAttributes": attributes}
    review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview", "spec": spec}
    return bool((await cluster.json(_REVIEWS, method="POST", body=orjson.dumps(review)))["status"].get("allowed"))


async def denied(cluster: Cluster, params: Params) -> list[str]:
    """The `actions` on an object or collection that the user may not take. Each is VERB or VERB/SUBRESOURCE."""
    target, actions = Target.of(params), params.texts("actions")
    if len(actions) > ACTIONS_MAX:
        raise BadRequest(f"actions may have at most {ACTIONS_MAX} items")
    group, name = target.api_version.rpartition("/")[0], params.segment("name")
    subject = {"group": group, "resource": target.plural, "namespace": target.namespace, "name": name}
    asked = (subject | {"verb": verb, "subresource": part} for verb, _, part in (e.partition("/") for e in actions))
    verdicts = await asyncio.gather(*(is_allowed(cluster, each) for each in asked))
    return [action for action, verdict in zip(actions, verdicts, strict=True) if not verdict]


async def readable(cluster: Cluster, params: Params) -> list[str] | None:
    """The kinds that the user may get or list in a namespace, as `GROUP/PLURAL`, where either part may be `*`. None if
    an authorizer cannot list its rules."""
    spec = {"namespace": params.segment("namespace", required=True)}
    review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectRulesReview", "spec": spec}
    status = (await cluster.json(_RULES, method="POST", body=orjson.dumps(review)))["status"]
    if status.get("incomplete"):
        return None
    rules = (each for each in status.get("resourceRules") or () if {"get", "list", "*"} & set(each["verbs"]))
    return sorted(
        {f"{group}/{name}" for e in rules for group in e.get("apiGroups") or () for name in e.get("resources") or ()}
    )
