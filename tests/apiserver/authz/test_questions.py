"""The exact permissions that each check asks the authorizer for, and the error if these are denied.

For each case, `questions/` has what is asked if all is allowed, if all is denied, and if one question is denied.
"""

from dataclasses import replace
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from kajitori.api.errors import StatusError
from kajitori.api.kinds import admissionregistration as policies
from kajitori.api.kinds import core, rbac
from kajitori.api.registry import Registry
from kajitori.apiserver.admission.owner_references import OwnerReferencesPermissionEnforcement
from kajitori.apiserver.authn.service_accounts import NODE_NAME
from kajitori.apiserver.authz import device_claims, escalation, node_removal, policy_parameters
from kajitori.apiserver.authz.impersonation import impersonated
from kajitori.apiserver.authz.rbac import RbacAuthorizer
from kajitori.apiserver.authz.settings import AuthorizationSettings, Webhook, steps_of_modes
from kajitori.apiserver.authz.union import Always, UnionAuthorizer
from kajitori.apiserver.authz.webhook import WebhookAuthorizer, WebhookPolicy, review_spec
from kajitori.apiserver.requests.hooks import WriteContext
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Attributes, Operation, User, Verdict
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.clock import VirtualClock
from tests.support.transcripts import check_transcript, describe_error, describe_fields
from tools.harness.fakes.objects import FakeObjects

REGISTRY = Registry()
JANE = User("jane", ("a", "b"), "7", {"k": ("1", "2"), "j": ("3",)})
AGENT = User("system:serviceaccount:team:agent", extra={NODE_NAME: ("n1",)})


class Authorizer:
    def __init__(self, is_denied):
        self._is_denied = is_denied
        self.asked = []

    def authorize(self, attributes):
        extra = "" if attributes.user in (JANE, AGENT) else f" with {attributes.user.extra}"
        self.asked.append(f"{attributes.user.name}{extra} {describe_fields(replace(attributes, user=None))}")
        return (Verdict.NO_OPINION, "why") if self._is_denied(len(self.asked)) else (Verdict.ALLOW, "")


def make(name="x", namespace="team", metadata=None, **fields):
    return {"metadata": {"name": name, "namespace": namespace, **(metadata or {})}, **fields}


def write(hooks, new, old=None, user=JANE, subresource=""):
    """A case that creates or updates an object. `hooks` gets the authorizer and the stored objects."""

    async def run(authorizer):
        objects = FakeObjects()
        objects.put(core.NAMESPACE, make("team", ""))
        objects.put(core.NAMESPACE, make("admins", "", {"labels": {"resource.kubernetes.io/admin-access": "true"}}))
        objects.put(policies.VALIDATING_ADMISSION_POLICY, make("p", "", spec=PARAMETERS))
        objects.put(rbac.CLUSTER_ROLE, make("reader", "", rules=RULES))
        context = WriteContext(user, False, subresource, "x" if old else "", "patch")
        made = hooks(authorizer, objects)
        if old:
            await made.authorize_update(new, old, context)
        await (made.before_update(new, old, context) if old else made.before_create(new, context))

    return run


def impersonate(user, sender=JANE, **more):
    headers = {f"impersonate-{name.replace('_', '-a.test%2f')}": value for name, value in more.items()}
    asked = Attributes(sender, "get", "", "v1", "pods", "", "team", "p")
    return lambda authorizer: impersonated(asked, {"impersonate-user": user, **headers}, authorizer)


def own(new, old=None, resource=core.POD, subresource=""):
    new, old = (None if each is None else make(metadata={"ownerReferences": each}) for each in (new, old))
    operation = Operation.UPDATE if old else Operation.CREATE
    request = AdmissionRequest(JANE, operation, resource, "team", "x", new, old, subresource)
    return lambda authorizer: OwnerReferencesPermissionEnforcement(authorizer, REGISTRY).validate(request)


def claims(authorizer, objects):
    return device_claims.ClaimHooks(objects, authorizer)


def templates(_, objects):
    return device_claims.TemplateHooks(objects)


def nodes(authorizer, _):
    return node_removal.NodeRemovalHooks(authorizer)


def roles(authorizer, objects):
    return escalation.RoleHooks(rbac.ROLE, authorizer, RbacAuthorizer(objects))


def bindings(authorizer, objects):
    return escalation.BindingHooks(rbac.ROLE_BINDING, authorizer, RbacAuthorizer(objects))


def policy(authorizer, _):
    return policy_parameters.PolicyHooks(policies.VALIDATING_ADMISSION_POLICY, REGISTRY, authorizer)


def policy_binding(authorizer, objects):
    binding, bound = policy_parameters.BINDINGS[0]
    return policy_parameters.PolicyBindingHooks(binding, REGISTRY, authorizer, objects, bound)


def allocate(namespace="team", devices=(), admin=False, **term):
    term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n1"]}], **term}
    allocation = {"nodeSelector": {"nodeSelectorTerms": [term]}, "devices": {"results": [{}, {"adminAccess": admin}]}}
    states = [{"driver": each, "pool": "p", "device": "d"} for each in devices]
    return make(namespace=namespace, spec={}, status={"allocation": allocation, "devices": states})


PARAMETERS = {"paramKind": {"apiVersion": "apps/v1", "kind": "Deployment"}}
RULES = [
    {"verbs": ["get", "list"], "apiGroups": ["", "a"], "resources": ["pods/log"], "resourceNames": ["p"]},
    {"verbs": ["get"], "nonResourceURLs": ["/a"]},
]
OWNER = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "r", "uid": "u"}
BLOCKING = OWNER | {"blockOwnerDeletion": True}
ADMIN_ACCESS = {"devices": {"requests": [{}, {"exactly": {"adminAccess": True}}]}}
REMOVED = make(metadata={"annotations": {node_removal.REMOVED: node_removal.ASKED}})
READER = {"kind": "ClusterRole", "name": "reader"}
CASES = {
    "impersonation": {
        "a user": impersonate("joe", uid="8", group="c\nd", extra_k="1\n2"),
        "three groups": impersonate("joe", group="c\nd\nsystem:authenticated"),
        "four groups and values": impersonate("joe", group="c\nd\ne\nsystem:unauthenticated", extra_k="1\n2\n3\n4"),
        "a service account": impersonate("system:serviceaccount:team:app"),
        "a service account with a group": impersonate("system:serviceaccount:team:app", group="c"),
        "no service account": impersonate("system:serviceaccount:team:app:x"),
        "a node": impersonate("system:node:n1"),
        "a node with a uid": impersonate("system:node:n1", uid="8"),
        "the own node": impersonate("system:node:n1", AGENT),
        "another node": impersonate("system:node:n2", AGENT),
        "anonymous": impersonate("system:anonymous"),
        "the empty group": impersonate("joe", group=""),
        "the group system:masters": impersonate("joe", group="system:masters"),
        "an empty value": impersonate("joe", extra_k=""),
        "a key without a domain": impersonate("joe", **{"extra-k": "1"}),
        "a key without a path": impersonate("joe", extra_="1"),
        "a key with an invalid domain": impersonate("joe", **{"extra--%2fk": "1"}),
        "no name": impersonate("", uid="8", group="c\nd", extra_k="1\n2", extra_j="3"),
        "only a uid": impersonate("", uid="8"),
    },
    "owners": {
        "a new blocking owner": own([BLOCKING]),
        "an added owner": own([OWNER], [], subresource="resize"),
        "an owner that begins to block": own([BLOCKING], [OWNER]),
        "an owner that blocked before": own([BLOCKING, OWNER | {"uid": "v"}], [BLOCKING]),
        "an owner without a namespace": own([BLOCKING | {"apiVersion": "v1", "kind": "Node"}]),
        "an unknown owner": own([BLOCKING | {"kind": "Other"}]),
        "the same owners": own([BLOCKING], [BLOCKING]),
        "a pod's status": own([BLOCKING], [], subresource="status"),
        "a service's status": own([OWNER], [], core.SERVICE, "status"),
    },
    "devices": {
        "an allocation": write(claims, allocate(), make(), subresource="status"),
        "a reservation": write(claims, make(status={"reservedFor": [{}]}), make(), subresource="status"),
        "an empty reservation": write(claims, make(status={"reservedFor": []}), make(), subresource="status"),
        "no status": write(claims, allocate(), make()),
        "two drivers": write(claims, allocate(devices="bc"), allocate(devices="ab"), subresource="status"),
        "on the node": write(claims, allocate(devices="a"), allocate(), AGENT, "status"),
        "on one of the nodes": write(
            claims, allocate(devices="a", matchExpressions=[{}]), allocate(matchExpressions=[{}]), AGENT, "status"
        ),
        "a release": write(claims, make(), allocate(devices="a"), subresource="status"),
        "admin access": write(claims, allocate(admin=True), make(), subresource="status"),
        "allowed admin access": write(claims, allocate("admins", admin=True), make(), subresource="status"),
        "earlier admin access": write(claims, allocate(admin=True), allocate(admin=True), subresource="status"),
        "a request for admin access": write(claims, make(spec=ADMIN_ACCESS)),
        "a template for admin access": write(templates, make(spec={"spec": ADMIN_ACCESS})),
    },
    "roles": {
        "a new role": write(roles, make(rules=RULES)),
        "a new label": write(roles, make(metadata={"labels": {"a": "b"}}, rules=RULES), make(rules=RULES)),
        "a new finalizer": write(roles, make(metadata={"finalizers": ["a"], "labels": {}}, rules=[]), make()),
        "an aggregation": write(roles, make(aggregationRule={"clusterRoleSelectors": []})),
        "a former aggregation": write(roles, make(), make(aggregationRule={"clusterRoleSelectors": []})),
        "a new binding": write(bindings, make(roleRef=READER)),
        "a new subject": write(bindings, make(roleRef=READER, subjects=[{}]), make(roleRef=READER)),
        "the same binding": write(bindings, make(roleRef=READER), make(roleRef=READER)),
        "a missing role": write(bindings, make(roleRef=READER | {"kind": "Role"})),
    },
    "nodes": {
        "a new node that is marked": write(nodes, REMOVED),
        "a new node": write(nodes, make()),
        "a new mark": write(nodes, REMOVED, make()),
        "an earlier mark": write(nodes, REMOVED, REMOVED),
    },
    "policies": {
        "parameters": write(policy, make(spec=PARAMETERS)),
        "an unknown kind": write(policy, make(spec={"paramKind": {"apiVersion": "v9", "kind": "A"}}), make(spec={})),
        "the same parameters": write(policy, make(spec=PARAMETERS), make(spec=PARAMETERS)),
        "an administrator": write(policy, make(spec=PARAMETERS), user=User("root", ("system:masters",))),
        "a name": write(policy_binding, make(spec={"policyName": "p", "paramRef": {"name": "n", "namespace": "o"}})),
        "another policy": write(
            policy_binding, *(make(spec={"policyName": each, "paramRef": {"selector": {}}}) for each in "qp")
        ),
    },
}


@pytest.mark.parametrize("name", CASES)
async def test_questions_and_errors_are_as_recorded(name):
    async def ask(case, is_denied):
        authorizer = Authorizer(is_denied)
        try:
            return authorizer.asked, f"allowed: {await case(authorizer) or ''}".removesuffix(": ")
        except StatusError as error:
            return authorizer.asked, describe_error(error)

    lines = []
    for title, case in CASES[name].items():
        lines.append(f"# {title}")
        variations = {"all allowed": lambda _: False, "all denied": lambda _: True}
        variations |= {"the first denied": (1).__eq__, "only the first allowed": (1).__ne__}
        variations |= {"only the second allowed": (2).__ne__, "only two allowed": (2).__lt__}
        seen, known = [], set()
        for how, is_denied in variations.items():
            asked, outcome = await ask(case, is_denied)
            if (asked, outcome) not in seen:
                lines += [f"{how}: {len(asked)} asked", *(f"    {each}" for each in asked if each not in known)]
                lines.append(f"    {outcome}")
                seen.append((asked, outcome))
                known.update(asked)
    check_transcript(Path(__file__).with_name("questions") / f"{name}.txt", lines)


@pytest.mark.parametrize("response", [{"status": {"reason": "b"}}, {"status": {}}, {}], ids=str)
async def test_reasons_of_all_authorizers_without_an_opinion_are_joined(response):
    webhook = WebhookAuthorizer(AsyncMock(**{"post.return_value": response}), VirtualClock(), WebhookPolicy())
    union = UnionAuthorizer([Always(Verdict.NO_OPINION, "a"), webhook, Always(Verdict.NO_OPINION, "c")])
    expected = "a\nb\nc" if response.get("status") else "a\nc"
    assert await union.ask(Attributes(JANE, "get", path="/a")) == (Verdict.NO_OPINION, expected)


def test_webhook_decides_without_selectors_that_it_cannot_be_given():
    asked = Attributes(User("jane"), "list", resource="pods", label_selector="((", field_selector="a")
    assert review_spec(asked) == {"user": "jane", "resourceAttributes": {"verb": "list", "resource": "pods"}}
    asked = replace(asked, label_selector="a notin (b),!c,d>1", field_selector="a!=b")
    assert review_spec(asked)["resourceAttributes"] == {
        "verb": "list",
        "resource": "pods",
        "labelSelector": {
            "requirements": [
                {"key": "a", "operator": "NotIn", "values": ["b"]},
                {"key": "c", "operator": "DoesNotExist"},
            ]
        },
        "fieldSelector": {"requirements": [{"key": "a", "operator": "NotIn", "values": ["b"]}]},
    }


def test_modes_keep_their_order_and_some_cannot_list_rules():
    webhook = Webhook(kubeconfig=Path("/a"))
    settings = AuthorizationSettings(steps_of_modes(["Node", "Webhook", "RBAC"], webhook))
    assert settings.steps == ("Node", webhook, "RBAC")
    node, unlisted = User("system:node:n1", ("system:nodes",)), "authorizer does not support user rule resolution"
    assert settings.incomplete(node) == [f"node {unlisted}", f"webhook {unlisted}"]
    assert AuthorizationSettings().incomplete(JANE) == AuthorizationSettings(("RBAC",)).incomplete(node) == []
    with pytest.raises(BadConfiguration, match="unknown"):
        steps_of_modes(["ABAC"], None)
