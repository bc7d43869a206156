"""The description of ServiceAccounts, roles and their bindings."""

from collections.abc import Iterable
from itertools import product

from kajitori.api.meta import Object, labels_of
from kajitori.api.values.go_text import go_text
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.describe.lines import annotations, head, labels, listing, section, table


def rule_table(rules: Iterable[Object]) -> list[list[str]]:
    """The headers, and a row for each resource with all its verbs, in kubectl's order."""
    verbs: dict[tuple[str, str, str], dict[str, None]] = {}
    entries: list[tuple[str, ...]] = []
    for rule in rules:
        for key in product(rule.get("apiGroups") or (), rule.get("resources") or (), rule.get("resourceNames") or [""]):
            verbs.setdefault(key, {}).update(dict.fromkeys(rule["verbs"]))
        entries += (
            (f"[{verb}]", "", "", "", url) for url in rule.get("nonResourceURLs") or () for verb in rule["verbs"]
        )
    entries += ((go_text(list(each)), *key, "") for key, each in verbs.items())
    rows = [["Resources", "Non-Resource URLs", "Resource Names", "Verbs"]]
    for allowed, group, resource, name, url in sorted(entries, key=lambda entry: "]".join(entry) + "]"):
        plural, slash, subresource = resource.partition("/")
        rows.append([f"{plural}.{group}".rstrip(".") + slash + subresource, f"[{url}]", f"[{name}]", allowed])
    return rows


def _head(target: Target) -> Iterable[str]:
    return f"Name:\t{target.name}\n", labels("Labels", labels_of(target.obj)), annotations(target.obj)


async def role(_: Kubectl, target: Target) -> Iterable[str]:
    headers, *rows = rule_table(target.obj.get("rules") or ())
    return *_head(target), "PolicyRule:\n", *table(headers, rows)


async def binding(_: Kubectl, target: Target) -> Iterable[str]:
    reference = target.obj["roleRef"]
    rows = ((each["kind"], each["name"], each.get("namespace", "")) for each in target.obj.get("subjects") or ())
    granted = section("Role", {"Kind": reference["kind"], "Name": reference["name"]})
    return *_head(target), *granted, "Subjects:\n", *table(("Kind", "Name", "Namespace"), rows)


async def service_account(_: Kubectl, target: Target) -> Iterable[str]:
    secrets = (each.get("name", "") for each in target.obj.get("imagePullSecrets", ()))
    return *head(target.obj), listing("Image pull secrets", secrets)
