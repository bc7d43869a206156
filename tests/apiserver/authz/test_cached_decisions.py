"""A cached decision is never used for a request that differs in any attribute."""

from dataclasses import replace

import pytest

from kajitori.api.kinds import flowcontrol, rbac
from kajitori.apiserver.audit import policy
from kajitori.apiserver.audit.auditor import Auditor
from kajitori.apiserver.authz.rbac import RbacAuthorizer
from kajitori.apiserver.authz.webhook import WebhookAuthorizer, WebhookPolicy
from kajitori.apiserver.bootstrap.flowcontrol import flow_control
from kajitori.apiserver.flow.control import FlowControl
from kajitori.apiserver.requests.info import RequestInfo
from kajitori.apiserver.requests.interfaces import Attributes, User, Verdict, decided
from kajitori.kit.clock import VirtualClock
from tests.support.caches import assert_cache_agrees, vary
from tools.harness.fakes.objects import FakeObjects

USER = User("ann", ("staff", "system:authenticated"), "uid", {"scope": ("read",)})
SCALE = Attributes(USER, "get", "apps", "v1", "deployments", "scale", "team", "web", "/a", "a=b", "metadata.name=web")
PATH = Attributes(USER, "get", path="/metrics")
RESOURCE_RULE = {"verbs": ["get"], "apiGroups": ["apps"], "resources": ["deployments/scale"]}
PATH_RULE = {"verbs": ["get"], "nonResourceURLs": ["/metrics"]}
SUBJECTS = [{"kind": "User", "name": "ann"}, {"kind": "Group", "name": "staff"}]


def grant(subject):
    """Allows SCALE and PATH, and as little else as possible."""
    local, wide = {"name": "r", "namespace": "team"}, {"name": "r"}
    return [
        (rbac.ROLE, {"metadata": local, "rules": [RESOURCE_RULE | {"resourceNames": ["web"]}]}),
        (rbac.ROLE_BINDING, {"metadata": local, "roleRef": {"kind": "Role", **wide}, "subjects": [subject]}),
        (rbac.CLUSTER_ROLE, {"metadata": wide, "rules": [PATH_RULE]}),
        (
            rbac.CLUSTER_ROLE_BINDING,
            {"metadata": wide, "roleRef": {"kind": "ClusterRole", **wide}, "subjects": [subject]},
        ),
    ]


def store(pairs):
    objects = FakeObjects()
    for resource, obj in pairs:
        objects.put(resource, obj)
    return objects


def create_rbac(subject):
    return RbacAuthorizer(store(grant(subject))).authorize


def create_webhook(_):
    class Echo:
        async def post(self, review):
            return {"status": {"allowed": True, "reason": repr(review)}}

    authorizer = WebhookAuthorizer(Echo(), VirtualClock(), WebhookPolicy())
    return lambda asked: decided(authorizer, asked)


def create_flow_control(subject):
    rule = {
        "subjects": [{"kind": subject["kind"], subject["kind"].lower(): {"name": subject["name"]}}],
        "resourceRules": [RESOURCE_RULE | {"namespaces": ["team"]}],
        "nonResourceRules": [PATH_RULE],
    }
    spec = {"matchingPrecedence": 2, "priorityLevelConfiguration": {"name": "exempt"}, "rules": [rule]}
    mandatory = [pair for pair in flow_control() if pair[1]["metadata"]["name"] in ("exempt", "catch-all")]
    control = FlowControl(VirtualClock())
    control.start(store([*mandatory, (flowcontrol.FLOW_SCHEMA, {"metadata": {"name": "own"}, "spec": spec})]))
    return lambda asked: control.flow_of(asked).level.name


def create_auditor(_):
    rule = policy.Rule(decision=policy.Decision(policy.Level.METADATA), verbs=frozenset(["get"]))
    scale = policy.Resources("apps", ("deployments/scale",), frozenset())
    rules = [replace(rule, resources=(scale,)), replace(rule, paths=("/metrics",))]
    auditor = Auditor(policy.Policy(rules), (), VirtualClock())
    return lambda asked: auditor.concerns(RequestInfo(*(getattr(asked, name, "") for name in RequestInfo._fields)))


@pytest.mark.parametrize("create", [create_rbac, create_webhook, create_flow_control, create_auditor])
@pytest.mark.parametrize("subject", SUBJECTS)
@pytest.mark.parametrize("asked", [SCALE, PATH])
async def test_cache_agrees_when_one_attribute_changes(create, subject, asked):
    await assert_cache_agrees(lambda: create(subject), asked, vary(asked))


@pytest.mark.parametrize("subject", SUBJECTS)
@pytest.mark.parametrize(("index", "asked"), list(enumerate([SCALE, SCALE, PATH, PATH])))
async def test_any_change_of_a_role_or_binding_ends_the_permission(subject, index, asked):
    objects = store(grant(subject))
    authorizer = RbacAuthorizer(objects)
    resource, original = grant(subject)[index]
    for changed in vary(original):
        is_widened = changed.get("rules") == [RESOURCE_RULE | {"resourceNames": []}]
        is_invalid = changed.get("roleRef", {}).get("kind", "").endswith("2")
        if changed["metadata"] == original["metadata"] and not (is_widened or is_invalid):
            objects.put(resource, changed)
            assert authorizer.authorize(asked)[0] is Verdict.NO_OPINION, changed
            objects.put(resource, original)
            assert authorizer.authorize(asked)[0] is Verdict.ALLOW
    await objects.delete(resource, **original["metadata"])
    assert authorizer.authorize(asked)[0] is Verdict.NO_OPINION
