"""The credentials with which the API server identifies itself to each webhook."""

import pytest

from kajitori.apiserver.admission.webhook_users import WebhookUsers
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.configuration.section import BadConfiguration

KUBECONFIG = """
apiVersion: v1
kind: Config
current-context: usual
contexts: [{name: usual, context: {user: somebody}}]
users:
- {name: hook.team.svc, user: {token: exact}}
- {name: 'hook.team.svc:8443', user: {token: port}}
- {name: '*.team.svc', user: {token: team}}
- {name: '*.example.com', user: {username: u, password: p}}
- {name: somebody, user: {token: current}}
"""


@pytest.mark.parametrize(
    ("host", "port", "token"),
    [
        ("hook.team.svc", 443, "exact"),
        ("hook.team.svc", 8443, "port"),
        ("other.team.svc", 443, "team"),
        ("other.team.svc", 8443, "current"),
        ("hook.other.svc", 443, "current"),
    ],
)
def test_most_specific_user_name_wins(tmp_path, host, port, token):
    (tmp_path / "users").write_text(KUBECONFIG)
    assert WebhookUsers.read(tmp_path / "users").of(host, port) == ClusterAccess(server="", token=token)


def test_wildcard_user_is_the_fallback(tmp_path):
    (tmp_path / "users").write_text(KUBECONFIG + "- {name: '*', user: {token: star}}\n")
    users = WebhookUsers.read(tmp_path / "users")
    assert users.of("hook.other.svc", 443) == ClusterAccess(server="", token="star")
    assert users.of("a.b.example.com", 443) == ClusterAccess(server="", username="u", password="p")
    assert WebhookUsers({}).of("hook.team.svc", 443) is None


def test_user_with_an_exec_plugin_is_reported(tmp_path):
    (tmp_path / "users").write_text("users: [{name: a, user: {exec: {command: aws}}}]")
    with pytest.raises(BadConfiguration, match="user 'a' needs a credential plugin"):
        WebhookUsers.read(tmp_path / "users")
