"""A binding refers to a role or a ServiceAccount that does not exist, so it grants nothing."""

from kajitori.api.kinds import core, rbac
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.why.check import check
from kajitori.why.explanation import Ref
from kajitori.why.facts.names import listed, namespaces_with
from kajitori.why.facts.rbac import ACCOUNT_PREFIX, Request, is_bound, role_of, visible_bindings
from kajitori.why.kinds import is_a
from kajitori.why.observations import Observation, Observations
from kajitori.why.view import View


@check(rbac.ROLE_BINDING, rbac.CLUSTER_ROLE_BINDING, core.SERVICE_ACCOUNT)
async def find(obj: Object, view: View) -> Observations:
    is_account, bindings = is_a(obj, core.SERVICE_ACCOUNT), [obj]
    if is_account:
        every = await visible_bindings(view, namespace_of(obj))
        bindings = [e for e in every if any(one["name"] == name_of(obj) for one in e.get("subjects") or ())]
        own = Request(f"{ACCOUNT_PREFIX}{namespace_of(obj)}:{name_of(obj)}", "", "", "")
        names = [name_of(each) for each in bindings if is_bound(each, own)]
        yield Observation("bindings", {"names": listed(names)})
    # The bootstrap policy also has bindings for components that need not run.
    for binding in (each for each in bindings if not name_of(each).startswith(("system:", "kubeadm:"))):
        about, root = {"binding": str(Ref.of(binding))}, Ref.of(binding)
        if await role_of(binding, view) is None:
            kind, role = binding["roleRef"]["kind"], binding["roleRef"]["name"]
            is_other = kind == "Role" and role in map(name_of, await view.some(rbac.CLUSTER_ROLE))
            missing = Ref.to(rbac.ROLE if kind == "Role" else rbac.CLUSTER_ROLE, role, root.namespace)
            case = "other_kind" if is_other else "no_role"
            yield Observation(case, about | {"kind": kind, "role": role}, root=root, missing=missing)
        for subject in binding.get("subjects") or ():
            name, named = subject["name"], subject.get("namespace") or namespace_of(binding)
            about |= {"name": name, "named": named}
            if (is_account and name != name_of(obj)) or subject["kind"] == "Group" or not named:
                continue
            exists = await view.get(core.SERVICE_ACCOUNT, name, named) is not None
            if subject["kind"] == "User" and exists and is_account:
                yield Observation("user", about, root=root)
            elif subject["kind"] == "ServiceAccount" and not exists:
                others = await namespaces_with(view, core.SERVICE_ACCOUNT, name)
                others = [namespace_of(binding)] if namespace_of(binding) in others else others
                bound = [each.get("namespace") for each in binding["subjects"] if each["name"] == name]
                missing = Ref.to(core.SERVICE_ACCOUNT, name, named)
                if len(others) == 1 and others[0] not in bound:
                    yield Observation("elsewhere", about | {"actual": others[0]}, root=root, missing=missing)
                else:
                    yield Observation("absent", about, root=root, missing=missing)
