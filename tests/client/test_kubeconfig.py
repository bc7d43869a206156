"""Kubeconfigs, written by Kajitori and by others."""

import base64
import stat
from pathlib import Path

import pytest
import yaml

from kajitori.client.kubeconfig import (
    ClusterAccess,
    Impersonation,
    KubeconfigError,
    read_kubeconfig,
    read_static_kubeconfig,
    read_user_kubeconfig,
    write_kubeconfig,
)

ACCESS = ClusterAccess(
    server="https://127.0.0.1:6443",
    certificate_authority=b"ca",
    client_certificate=b"cert",
    client_key=b"key",
    namespace="web",
)

INLINE = """
apiVersion: v1
kind: Config
current-context: here
clusters:
- name: c
  cluster: {server: "https://c:6443", certificate-authority: ca.pem, tls-server-name: kubernetes}
- {name: other, cluster: {server: "https://other", insecure-skip-tls-verify: true}}
users:
- name: u
  user: {token: "0123", tokenFile: elsewhere}
- name: f
  user: {tokenFile: token}
contexts:
- name: here
  context: {cluster: c, user: u}
- name: there
  context: {cluster: other, user: f, namespace: web}
"""


@pytest.fixture
def inline(tmp_path: Path) -> Path:
    (tmp_path / "ca.pem").write_bytes(b"authority")
    path = tmp_path / "config"
    path.write_text(INLINE)
    return path


@pytest.mark.parametrize(
    "access",
    [
        ACCESS,
        ClusterAccess(server="https://a", proxy_url="socks5://b:1", disable_compression=True),
        ClusterAccess(server="http://a:1", token="secret"),
        ClusterAccess(server="http://a:1", username="u", password="p"),
        ClusterAccess(server="http://a:1", token="t", impersonated=Impersonation("jane")),
        ClusterAccess(
            server="http://a:1",
            impersonated=Impersonation("jane", "7", ("dev", "a, b"), (("example.com/scope", ("x", "y")),)),
        ),
        ClusterAccess(server="https://a", token_file="/run/token", insecure_skip_tls_verify=True, tls_server_name="b"),
    ],
)
def test_kubeconfig_round_trips(tmp_path: Path, access: ClusterAccess):
    path = tmp_path / "deep" / "kubeconfig"
    write_kubeconfig(path, access)
    assert read_static_kubeconfig(path) == access


def test_only_the_owner_may_read_it(tmp_path: Path):
    path = tmp_path / "kubeconfig"
    path.write_text("old")
    path.chmod(0o644)
    write_kubeconfig(path, ACCESS)
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert [p.name for p in tmp_path.iterdir()] == ["kubeconfig"]


def test_files_are_beside_the_kubeconfig_and_tokens_stay_text(inline: Path):
    access = read_kubeconfig(inline)
    assert access.certificate_authority == b"authority"
    assert (access.token, access.token_file) == ("0123", str(inline.with_name("elsewhere")))
    assert access.tls_server_name == "kubernetes"


def test_another_context_can_be_chosen(inline: Path):
    access = read_kubeconfig(inline, "there")
    assert access.server == "https://other" and access.insecure_skip_tls_verify
    assert access.token_file == str(inline.parent / "token")
    assert access.namespace == "web"


def test_secrets_do_not_show_in_logs():
    assert "key" not in repr(ACCESS).replace("client_key", "") and "s3cret" not in repr(
        ClusterAccess(server="https://a", token="s3cret")
    )


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[]", "not a mapping"),
        ("{", "not YAML"),
        ("{}", "no current-context"),
        ("{current-context: a}", "no context named 'a'"),
        (INLINE.replace("cluster: c,", "cluster: d,"), "no cluster named 'd'"),
        (INLINE.replace("ca.pem", "missing.pem"), "missing.pem: No such file"),
        (INLINE.replace("certificate-authority: ca.pem", "certificate-authority-data: '!'"), "not base64"),
        (INLINE.replace('"0123"', "8388607"), r"users.0..user.token: is a number: must be a string"),
        (INLINE.replace("name: other", "name: c"), "'c' occurs 2 times"),
        (INLINE.replace("kind: Config", "kind: Pod"), "must be Config"),
        (INLINE.replace('{token: "0123", tokenFile: elsewhere}', "{exec: {command: aws}}"), "credential plugin"),
    ],
)
def test_invalid_kubeconfig_reports_the_reason(tmp_path: Path, text: str, message: str):
    path = tmp_path / "config"
    path.write_text(text)
    (tmp_path / "ca.pem").touch()
    with pytest.raises(KubeconfigError, match=message):
        read_static_kubeconfig(path)


@pytest.mark.parametrize("word", ["true", "True", "yes", "on", "y"])
def test_booleans_accept_every_yaml_spelling(inline: Path, word: str):
    inline.write_text(INLINE.replace("skip-tls-verify: true", f"skip-tls-verify: {word}"))
    assert read_kubeconfig(inline, "there").insecure_skip_tls_verify


def test_quoted_boolean_is_rejected(inline: Path):
    inline.write_text(INLINE.replace("skip-tls-verify: true", 'skip-tls-verify: "true"'))
    with pytest.raises(KubeconfigError, match="must be true or false"):
        read_kubeconfig(inline, "there")


def test_null_means_unset(inline: Path):
    text = INLINE.replace("namespace: web", "namespace: null")
    text = text.replace("{tokenFile: token}", "{token: null, exec: null}")
    inline.write_text(text)
    access = read_kubeconfig(inline, "there")
    assert (access.namespace, access.token, access.token_file) == ("default", "", "")
    inline.write_text(f"{text.partition('users:')[0]}users: null\ncontexts: [{{name: here, context: {{cluster: c}}}}]")
    assert read_kubeconfig(inline) == ClusterAccess(
        server="https://c:6443", certificate_authority=b"authority", tls_server_name="kubernetes"
    )


@pytest.mark.parametrize(
    "saved",
    [
        INLINE.encode("utf-8-sig"),
        INLINE.encode("utf-16"),
        INLINE.replace("\n", "\r\n").encode(),
        f"{INLINE}---\nanother: [document\n".encode(),
        INLINE.replace("cluster: {server", "cluster: {color: blue, server").encode(),
        INLINE.replace('server: "https://c:6443"', 'server: "https://d", server: "https://c:6443"').encode(),
    ],
    ids=["byte-order mark", "UTF-16", "Windows", "second document", "unknown field", "repeated key"],
)
def test_files_in_common_encodings_are_read(inline: Path, saved: bytes):
    expected = read_kubeconfig(inline)
    inline.write_bytes(saved)
    assert read_kubeconfig(inline) == expected


def test_base64_may_be_broken_into_lines(inline: Path):
    lines = base64.encodebytes(b"a certificate of more than one line " * 4).decode().replace("\n", "\\r\\n")
    inline.write_text(INLINE.replace("certificate-authority: ca.pem", f'certificate-authority-data: "{lines}"'))
    assert read_kubeconfig(inline).certificate_authority == b"a certificate of more than one line " * 4


def test_a_missing_file_is_named(tmp_path: Path):
    with pytest.raises(KubeconfigError, match="kubeconfig: No such file"):
        read_kubeconfig(tmp_path / "kubeconfig")


def test_kubectl_style_data_is_base64(tmp_path: Path):
    path = tmp_path / "kubeconfig"
    write_kubeconfig(path, ACCESS)
    assert base64.b64encode(b"key").decode() in path.read_text()


def test_the_context_names_its_namespace_for_clients_that_have_no_default(tmp_path: Path):
    path = tmp_path / "kubeconfig"
    write_kubeconfig(path, ClusterAccess(server="https://127.0.0.1:6443"))
    assert yaml.safe_load(path.read_text())["contexts"][0]["context"]["namespace"] == "default"


@pytest.mark.parametrize(
    ("user", "why"),
    [
        ("as-groups: [dev]", "user 'u' impersonates nobody: add `as`"),
        ("as-user-extra: {scope: [x]}", "impersonates nobody"),
        ('as: "jane\\r\\nImpersonate-Group: system:masters"', "a name with a line break"),
        ("as: jane, as-groups: dev", "must be a list"),
    ],
)
def test_an_impersonation_that_cannot_be_sent_is_rejected(inline: Path, user: str, why: str):
    inline.write_text(INLINE.replace('token: "0123"', f'token: "0123", {user}'))
    with pytest.raises(KubeconfigError, match=why):
        read_kubeconfig(inline)


def test_a_users_files_are_merged_and_a_credential_plugin_is_run(tmp_path):
    plugin = tmp_path / "login"
    plugin.write_text('#!/bin/sh\necho "{\\"status\\": {\\"token\\": \\"$1-$WHO\\"}}"\n')
    plugin.chmod(0o700)
    run = {"apiVersion": "v1", "command": "./login", "args": ["token"], "env": [{"name": "WHO", "value": "me"}]}
    documents = {
        tmp_path / "first": {"current-context": "c", "users": [{"name": "u", "user": {"exec": run}}]},
        tmp_path / "second": {
            "contexts": [{"name": "c", "context": {"cluster": "k", "user": "u"}}],
            "clusters": [{"name": "k", "cluster": {"server": "https://127.0.0.1:6443"}}],
            "users": [{"name": "u", "user": {"token": "shadowed"}}],
        },
    }
    for path, document in documents.items():
        path.write_text(yaml.safe_dump(document))
    assert read_user_kubeconfig(list(documents)).token == "token-me"
    plugin.write_text("#!/bin/sh\necho {}\n")
    with pytest.raises(KubeconfigError, match="printed no ExecCredential"):
        read_user_kubeconfig(list(documents))
