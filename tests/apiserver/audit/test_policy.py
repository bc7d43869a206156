"""Which requests the audit policy selects for the log."""

from pathlib import Path

import pytest

from kajitori.apiserver.audit.policy import Decision, Level, read_policy
from kajitori.apiserver.requests.interfaces import Attributes, User
from kajitori.configuration.section import BadConfiguration

POLICY = """
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
omitManagedFields: true
rules:
- level: None
  users: [system:kube-proxy]
  verbs: [watch]
- level: None
  userGroups: [system:nodes]
  resources: [{group: "", resources: [nodes, nodes/status]}]
- level: None
  nonResourceURLs: ["/healthz*", /version]
- level: Metadata
  omitManagedFields: false
  omitStages: [ResponseStarted]
  resources: [{group: "", resources: [secrets, "*/token"]}]
- level: Request
  namespaces: [kube-system, ""]
  resources: [{group: "*", resources: ["pods/*"], resourceNames: [p]}]
- level: RequestResponse
  resources: [{group: apps}]
"""
JANE = User("jane", ("dev", "system:authenticated"))
NODE = User("system:node:n", ("system:nodes",))


def decided(tmp_path: Path, asked: Attributes) -> Decision:
    file = tmp_path / "policy.yaml"
    file.write_text(POLICY)
    return read_policy(file).decide(asked)


def resource(
    plural: str,
    verb: str = "get",
    *,
    user: User = JANE,
    group: str = "",
    sub: str = "",
    namespace: str = "",
    name: str = "",
) -> Attributes:
    return Attributes(user, verb, group, "v1", plural, sub, namespace, name)


@pytest.mark.parametrize(
    ("asked", "level"),
    [
        (resource("endpoints", "watch", user=User("system:kube-proxy")), Level.NONE),
        (resource("nodes", user=NODE), Level.NONE),
        (resource("nodes", user=NODE, sub="status"), Level.NONE),
        (resource("secrets"), Level.METADATA),
        (resource("secrets", sub="status"), Level.NONE),
        (resource("serviceaccounts", "create", sub="token"), Level.METADATA),
        (resource("pods", sub="exec", namespace="kube-system", name="p"), Level.REQUEST),
        (resource("pods", namespace="kube-system", name="p"), Level.REQUEST),
        (resource("pods", sub="exec", namespace="kube-system", name="q"), Level.NONE),
        (resource("pods", sub="exec", namespace="default", name="p"), Level.NONE),
        (resource("deployments", group="apps"), Level.REQUEST_RESPONSE),
        (resource("deployments", group="apps", sub="scale"), Level.REQUEST_RESPONSE),
        (Attributes(JANE, "get", path="/healthz/etcd"), Level.NONE),
        (Attributes(JANE, "get", path="/metrics"), Level.NONE),
    ],
)
def test_first_matching_rule_wins(tmp_path: Path, asked: Attributes, level: Level) -> None:
    assert decided(tmp_path, asked).level is level


def test_policy_wide_settings_apply_unless_a_rule_overrides_them(tmp_path: Path) -> None:
    secrets = decided(tmp_path, resource("secrets"))
    assert secrets.omitted == {"RequestReceived", "ResponseStarted"}
    assert secrets.omit_managed_fields is False
    assert decided(tmp_path, resource("deployments", group="apps")).omit_managed_fields is True


@pytest.mark.parametrize(
    ("rules", "place"),
    [
        ("[]", "rules: required"),
        ("[{level: Everything}]", "rules[0].level: 'Everything': must be one of None, Metadata"),
        ("[{level: Metadata, omitStages: [Later]}]", "rules[0].omitStages: 'Later': must be one of"),
        ("[{level: Metadata, nonResourceURLs: [healthz]}]", "rules[0].nonResourceURLs: 'healthz': must be *"),
        ("[{level: Metadata, namespaces: [a], nonResourceURLs: [/x]}]", "rules[0].nonResourceURLs: cannot be combined"),
        ("[{level: Metadata, resources: [{group: '', resourceNames: [a]}]}]", "rules[0].resources[0].resourceNames"),
        ("[{level: Metadata, resources: [{group: apps/v1}]}]", "rules[0].resources[0].group: 'apps/v1': must be"),
        ("{}", "rules: must be a list"),
    ],
)
def test_policy_error_has_its_position(tmp_path: Path, rules: str, place: str) -> None:
    file = tmp_path / "policy.yaml"
    file.write_text(f"apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: {rules}\n")
    with pytest.raises(BadConfiguration) as caught:
        read_policy(file)
    assert str(caught.value).startswith(f"{file}: {place}")


@pytest.mark.parametrize(
    ("asked", "may"),
    [
        (Attributes(NODE, "get", path="/healthz/etcd"), False),
        (resource("nodes", "patch"), False),
        (resource("secrets"), True),
        (resource("serviceaccounts", "create", sub="token"), True),
        (resource("pods", sub="log"), True),
        (resource("configmaps"), False),
        (resource("deployments", group="apps"), True),
    ],
)
def test_unaudited_requests_are_recognized_without_the_user(tmp_path: Path, asked: Attributes, may: bool) -> None:
    file = tmp_path / "policy.yaml"
    file.write_text(POLICY)
    policy = read_policy(file)
    assert policy.may_log(asked) == may
    if not may:
        assert policy.decide(asked).level is Level.NONE


def test_none_rule_for_some_users_does_not_affect_others(tmp_path: Path) -> None:
    file = tmp_path / "policy.yaml"
    file.write_text(POLICY + "- level: Metadata\n")
    policy = read_policy(file)
    assert policy.may_log(resource("services", "watch", user=User("system:kube-proxy")))
    assert not policy.may_log(Attributes(JANE, "get", path="/version"))


def test_unknown_fields_are_reported_and_ignored(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    file = tmp_path / "policy.yaml"
    text = "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]\n"
    file.write_text(text)
    expected = read_policy(file)
    file.write_text(text.replace("{level", "{verb: [get], level"))
    assert read_policy(file) == expected
    assert "rules[0].verb: unknown field" in caplog.text
