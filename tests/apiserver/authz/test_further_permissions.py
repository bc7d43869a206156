"""Writes that need a further permission: exactly that one suffices, and none that differs in a single word."""

from functools import partial

import pytest

from kajitori.api.errors import Forbidden, NotFound
from kajitori.api.kinds import core, rbac
from kajitori.api.registry import BUILTIN, Registry
from kajitori.apiserver.admission import certificates
from kajitori.apiserver.admission.owner_references import OwnerReferencesPermissionEnforcement
from kajitori.apiserver.authz.escalation import BindingHooks, RoleHooks
from kajitori.apiserver.authz.impersonation import impersonated
from kajitori.apiserver.authz.node_removal import NodeRemovalHooks
from kajitori.apiserver.authz.rbac import RbacAuthorizer
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Attributes, Operation, User
from tests.support.caches import vary
from tools.harness.fakes.objects import FakeObjects
from tools.harness.fakes.requests import request

USER = User("ann", ("staff", "ops"))
REGISTRY = Registry(BUILTIN)
RBAC, CERTIFICATES, AUTHENTICATION = "rbac.authorization.k8s.io", "certificates.k8s.io", "authentication.k8s.io"
REQUESTS = REGISTRY.by_path(CERTIFICATES, "v1", "certificatesigningrequests")
LOCAL, WIDE = {"metadata": {"name": "x", "namespace": "team"}}, {"metadata": {"name": "x"}}


def rule(verbs, group, resource, *names):
    return {"verbs": verbs.split(), "apiGroups": [group], "resources": [resource], "resourceNames": list(names)}


def create_authorizer(rules, namespace):
    objects = FakeObjects()
    objects.put(rbac.CLUSTER_ROLE, {"metadata": {"name": "own"}, "rules": rules})
    objects.put(rbac.CLUSTER_ROLE, {"metadata": {"name": "wanted"}, "rules": [LOGS]})
    objects.put(rbac.ROLE, {"metadata": {"name": "wanted", "namespace": "team"}, "rules": [SECRETS]})
    binding = {"roleRef": {"kind": "ClusterRole", "name": "own"}, "subjects": [{"kind": "User", "name": "ann"}]}
    kind = rbac.ROLE_BINDING if namespace else rbac.CLUSTER_ROLE_BINDING
    objects.put(kind, {"metadata": {"name": "own", "namespace": namespace}, **binding})
    return RbacAuthorizer(objects)


def write(resource, new, old=None):
    def act(authorizer):
        kind = BindingHooks if "roleRef" in new else RoleHooks
        hooks = NodeRemovalHooks(authorizer) if resource is core.NODE else kind(resource, authorizer, authorizer)
        context = request(user=USER, name="x")
        return hooks.before_update(new, old, context) if old else hooks.before_create(new, context)

    return act


def admit(plugin, resource, new, old, part=""):
    operation = Operation.UPDATE if old else Operation.CREATE
    asked = AdmissionRequest(USER, operation, resource, new["metadata"].get("namespace", ""), "x", new, old, part)
    return lambda authorizer: plugin(authorizer).validate(asked)


def impersonate(**values):
    headers = {f"impersonate-{name.replace('_', '-')}": value for name, value in values.items()}
    return partial(impersonated, Attributes(USER, "get", "", "v1", "pods", "log", "team", "web"), headers)


def with_metadata(obj, **fields):
    return obj | {"metadata": obj["metadata"] | fields}


def bind(obj, kind, name="wanted"):
    return obj | {"roleRef": {"kind": kind, "name": name}}


def own(api_version, kind, is_blocking=True):
    owner = {"apiVersion": api_version, "kind": kind, "name": "o", "uid": kind, "blockOwnerDeletion": is_blocking}
    return with_metadata(LOCAL, ownerReferences=[owner])


LOGS, SECRETS = rule("get watch", "", "pods/log", "web"), rule("list", "", "secrets")
METRICS = {"verbs": ["get"], "nonResourceURLs": ["/metrics"]}
EVERYTHING = [rule("*", "*", "*")]
ROLE = LOCAL | {"rules": [LOGS]}
AGGREGATED = WIDE | {"aggregationRule": {"clusterRoleSelectors": [{}]}}
REMOVED = with_metadata(WIDE, annotations={"kajitori.io/removed": "asked"})
SIGNED = WIDE | {"spec": {"signerName": "example.com/a/b"}}
OWNERS = partial(admit, partial(OwnerReferencesPermissionEnforcement, registry=REGISTRY), core.POD)
APPROVAL = admit(certificates.CertificateApproval, REQUESTS, SIGNED, SIGNED, "approval")
SIGNING = partial(admit, certificates.CertificateSigning, REQUESTS, old=SIGNED, part="status")
ATTESTING = partial(admit, certificates.ClusterTrustBundleAttest, REQUESTS)
AS_BOB = rule("impersonate", "", "users", "bob")
CASES = {
    # the write, the rules that it needs, and the namespace in which it needs them
    "create a role": (write(rbac.ROLE, ROLE), [LOGS], "team"),
    "label a role": (write(rbac.ROLE, with_metadata(ROLE, labels={"a": "b"}), ROLE), [LOGS], "team"),
    "escalate": (write(rbac.ROLE, ROLE, LOCAL), [rule("escalate", RBAC, "roles", "x")], "team"),
    "grant a path": (write(rbac.CLUSTER_ROLE, WIDE | {"rules": [METRICS]}), [METRICS], ""),
    "start aggregating": (write(rbac.CLUSTER_ROLE, AGGREGATED), EVERYTHING, ""),
    "stop aggregating": (write(rbac.CLUSTER_ROLE, WIDE, AGGREGATED), EVERYTHING, ""),
    "pass on a role": (write(rbac.ROLE_BINDING, bind(LOCAL, "Role")), [SECRETS], "team"),
    "pass on a cluster role": (write(rbac.CLUSTER_ROLE_BINDING, bind(WIDE, "ClusterRole"), WIDE), [LOGS], ""),
    "bind a role": (write(rbac.ROLE_BINDING, bind(LOCAL, "Role")), [rule("bind", RBAC, "roles", "wanted")], "team"),
    "bind a cluster role": (
        write(rbac.ROLE_BINDING, bind(LOCAL, "ClusterRole")),
        [rule("bind", RBAC, "clusterroles", "wanted")],
        "team",
    ),
    "create a removed node": (write(core.NODE, REMOVED), [rule("*", "", "nodes", "x")], ""),
    "remove a node": (write(core.NODE, REMOVED, WIDE), [rule("*", "", "nodes", "x")], ""),
    "approve": (APPROVAL, [rule("approve", CERTIFICATES, "signers", "example.com/a/b")], ""),
    "approve for a domain": (APPROVAL, [rule("approve", CERTIFICATES, "signers", "example.com/*")], ""),
    **{
        f"write {field}": (
            SIGNING(SIGNED | {"status": {field: "new"}}),
            [rule("sign", CERTIFICATES, "signers", "example.com/*")],
            "",
        )
        for field in ("certificate", "conditions")
    },
    "attest": (ATTESTING(SIGNED, WIDE), [rule("attest", CERTIFICATES, "signers", "example.com/a/b")], ""),
    "unblock an owner": (
        OWNERS(own("v1", "Node", False), own("v1", "Node")),
        [rule("delete", "", "pods", "x")],
        "team",
    ),
    "keep a blocked owner": (OWNERS(own("v1", "Node"), own("v0", "Node")), [rule("delete", "", "pods", "x")], "team"),
    "block an owner": (OWNERS(own("batch/v1", "Job"), None), [rule("update", "batch", "jobs/finalizers", "o")], "team"),
    "block a node": (
        OWNERS(own("v1", "Node"), own("v1", "Node", False)),
        [rule("delete", "", "pods"), rule("update", "", "nodes/finalizers", "o")],
        "",
    ),
    "block an unknown kind": (OWNERS(own("v1", "Unknown"), None), [rule("update", "*", "*/finalizers")], ""),
    "act as groups": (impersonate(user="bob", group="a\nb"), [AS_BOB, rule("impersonate", "", "groups", "a", "b")], ""),
    "act with a uid": (
        impersonate(user="bob", uid="1"),
        [AS_BOB, rule("impersonate", AUTHENTICATION, "uids", "1")],
        "",
    ),
    "act with extras": (
        impersonate(user="bob", extra_k="a\nb"),
        [AS_BOB, rule("impersonate", AUTHENTICATION, "userextras/k", "a", "b")],
        "",
    ),
    "act as an account": (
        impersonate(user="system:serviceaccount:team:a"),
        [rule("impersonate", "", "serviceaccounts", "a")],
        "team",
    ),
    "act within constraints": (
        impersonate(user="bob", group="a", uid="1", **{"extra_a.io%2fk": "v"}),
        [
            rule("impersonate-on:user-info:get", "", "pods/log", "web"),
            *(
                rule("impersonate:user-info", AUTHENTICATION, *each)
                for each in (("users", "bob"), ("groups", "a"), ("uids", "1"), ("userextras/a.io/k", "v"))
            ),
        ],
        "",
    ),
}
FREE = [
    write(rbac.ROLE, with_metadata(ROLE, finalizers=["f"], labels={}), ROLE),
    write(rbac.ROLE_BINDING, bind(own("v1", "Node"), "Role"), bind(LOCAL, "Role")),
    write(core.NODE, REMOVED, REMOVED),
    SIGNING(SIGNED),
    ATTESTING(with_metadata(SIGNED, finalizers=["f"]), SIGNED),
    ATTESTING(WIDE | {"spec": {}}, None),
    OWNERS(own("v1", "Node"), own("v1", "Node")),
    OWNERS(own("v1", "Node"), LOCAL, "status"),
    OWNERS(own("v1", "Node", False), None),
]


def count_unnamed(rules):
    """A rule without names allows more."""
    return sum(not each.get("resourceNames") for each in rules)


@pytest.mark.parametrize("name", CASES)
async def test_write_needs_exactly_these_rules(name):
    act, rules, namespace = CASES[name]
    await act(create_authorizer(rules, namespace))
    lesser = [(each, namespace) for each in vary(rules) if count_unnamed(each) <= count_unnamed(rules)]
    for grant in (*lesser, (rules, "other" if namespace else "team")):
        with pytest.raises(Forbidden, match=r"is forbidden: [a-zU]"):
            await act(create_authorizer(*grant))
            pytest.fail(f"allowed with {grant}")


@pytest.mark.parametrize("act", FREE)
async def test_write_needs_no_further_permission(act):
    await act(create_authorizer([], ""))


async def test_role_that_does_not_exist_yet_cannot_be_bound():
    with pytest.raises(NotFound, match=f'rolebindings.{RBAC} "later" not found'):
        await write(rbac.ROLE_BINDING, bind(LOCAL, "Role", "later"))(create_authorizer([], ""))


async def test_rejected_escalation_lists_the_missing_rules():
    with pytest.raises(Forbidden) as raised:
        await write(rbac.ROLE, LOCAL | {"rules": [LOGS, SECRETS, METRICS]})(
            create_authorizer([SECRETS | {"resourceNames": ["s"]}], "")
        )
    assert raised.value.details == {"name": "x", "group": RBAC, "kind": "roles"}
    assert raised.value.message.splitlines() == [
        f'roles.{RBAC} "x" is forbidden: user "ann" (groups=["staff" "ops"]) is attempting to grant RBAC permissions '
        "not currently held:",
        '{APIGroups:[""], Resources:["pods/log"], ResourceNames:["web"], Verbs:["get" "watch"]}',
        '{APIGroups:[""], Resources:["secrets"], Verbs:["list"]}',
        '{NonResourceURLs:["/metrics"], Verbs:["get"]}',
    ]
