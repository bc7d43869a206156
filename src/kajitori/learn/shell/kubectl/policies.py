"""`kubectl create` for roles, their bindings, quotas, disruption budgets and priority classes."""

from kajitori.api.meta import Object
from kajitori.learn.shell.kubectl.auth import RESOURCE_VERBS
from kajitori.learn.shell.kubectl.command import Kubectl
from kajitori.learn.shell.kubectl.containers import parse_amount
from kajitori.learn.shell.kubectl.errors import BareError, Error
from kajitori.learn.shell.kubectl.generators import only_name, parse_labels, required, submit
from kajitori.learn.shell.kubectl.networking import number_or_name

_RBAC = "rbac.authorization.k8s.io"


async def role(k: Kubectl) -> None:
    kind = k.name.split()[1]
    obj: Object = {"metadata": {"name": only_name(k)}}
    if "aggregation-rule" in k.flags:
        k.reject_with("--aggregation-rule", "verb", "resource", "resource-name", "non-resource-url")
        obj["aggregationRule"] = {
            "clusterRoleSelectors": [{"matchLabels": parse_labels(k.flags.text("aggregation-rule"))}]
        }
    else:
        obj["rules"] = await _build_rules(k)
    await submit(k, f"{kind}s.{_RBAC}", obj)


async def _build_rules(k: Kubectl) -> list[Object]:
    verbs = ["*"] if "*" in k.flags.listed("verb") else list(dict.fromkeys(k.flags.listed("verb")))
    if not verbs:
        raise Error("at least one verb must be specified")
    by_group: dict[str, list[str]] = {}
    for text in k.flags.listed("resource"):
        word, slash, subresource = text.partition("/")
        plural, _, group = word.partition(".")
        if plural not in ("*", "users", "groups"):
            kind = await k.kind(word, BareError)
            plural, group = kind.plural, kind.group
        by_group.setdefault(group, []).append(plural + slash + subresource)
    for verb in verbs:
        if by_group and verb not in RESOURCE_VERBS:
            k.warn(f"'{verb}' is not a standard resource verb")
    shared = {"verbs": verbs, "resourceNames": k.flags.every("resource-name")}
    rules = [
        {"apiGroups": [group], "resources": list(dict.fromkeys(each)), **shared}
        for group, each in sorted(by_group.items())
    ]
    if urls := k.flags.listed("non-resource-url"):
        rules.append({"verbs": verbs, "nonResourceURLs": urls})
    if not rules:
        raise Error("at least one resource must be specified")
    return rules


async def binding(k: Kubectl) -> None:
    flags = k.flags
    if (kind := k.name.split()[1]) == "clusterrolebinding":
        required(k, "clusterrole")
    if ("role" in flags) == ("clusterrole" in flags):
        raise Error("exactly one of clusterrole or role must be specified")
    subjects = [
        {"apiGroup": _RBAC, "kind": each, "name": name}
        for each in ("User", "Group")
        for name in flags.every(each.lower())
    ]
    for account in flags.every("serviceaccount"):
        namespace, _, name = account.partition(":")
        if not namespace or not name or ":" in name:
            raise Error("serviceaccount must be <namespace>:<name>")
        subjects.append({"kind": "ServiceAccount", "namespace": namespace, "name": name})
    granted = "Role" if "role" in flags else "ClusterRole"
    reference = {"apiGroup": _RBAC, "kind": granted, "name": flags.text(granted.lower())}
    obj = {"metadata": {"name": only_name(k)}, "roleRef": reference, "subjects": subjects}
    await submit(k, f"{kind}s.{_RBAC}", obj, f"failed to create {kind}:")


async def quota(k: Kubectl) -> None:
    spec = {"hard": dict(map(parse_amount, k.flags.listed("hard"))), "scopes": k.flags.listed("scopes")}
    await submit(k, "resourcequotas", {"metadata": {"name": only_name(k)}, "spec": spec}, "failed to create quota:")


async def disruption_budget(k: Kubectl) -> None:
    flags = k.flags
    if not flags.text("selector"):
        raise Error("a selector must be specified")
    fields = {"min-available": "minAvailable", "max-unavailable": "maxUnavailable"}
    spec: Object = {field: number_or_name(flags.text(flag)) for flag, field in fields.items() if flag in flags}
    if not spec:
        raise Error("one of min-available or max-unavailable must be specified")
    if len(spec) > 1:
        raise Error("min-available and max-unavailable cannot be both specified")
    spec["selector"] = {"matchLabels": parse_labels(flags.text("selector"))}
    obj = {"metadata": {"name": only_name(k)}, "spec": spec}
    await submit(k, "poddisruptionbudgets.policy", obj, "failed to create poddisruptionbudgets:")


async def priority_class(k: Kubectl) -> None:
    obj = {
        "metadata": {"name": only_name(k)},
        "value": k.flags.number("value"),
        "globalDefault": k.flags.is_on("global-default"),
        "description": k.flags.text("description"),
        "preemptionPolicy": k.flags.text("preemption-policy", "PreemptLowerPriority"),
    }
    await submit(k, "priorityclasses.scheduling.k8s.io", obj, "failed to create priorityclass:")
