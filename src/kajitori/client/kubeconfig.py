"""Kubeconfig files, and the credentials given to a pod: the address of a server and an identity for it.

The format is the API reference's `Config (v1)` of client configuration.
"""

import base64
import logging
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Any

from kajitori.api.yaml_documents import dump_yaml
from kajitori.client.credential_provider import Credential, CredentialProvider
from kajitori.client.exec_plugin import run_plugin
from kajitori.client.overrides import Overrides
from kajitori.client.proxies import Proxy
from kajitori.configuration.section import BadConfiguration, Section, read_file
from kajitori.kit.files import replace_file

_CONTROL = re.compile(r"[\x00-\x08\x0a-\x1f\x7f]")
"""Characters that are not allowed in headers."""
_CLUSTER_FIELDS = (
    *("server", "tls-server-name", "insecure-skip-tls-verify", "certificate-authority", "certificate-authority-data"),
    *("proxy-url", "disable-compression", "extensions"),
)
_USER_FIELDS = (
    *("client-certificate", "client-certificate-data", "client-key", "client-key-data", "token", "tokenFile"),
    *("username", "password", "exec", "auth-provider", "as", "as-uid", "as-groups", "as-user-extra", "extensions"),
)
_NO_OVERRIDES = Overrides()

log = logging.getLogger("kajitori.configuration")


class KubeconfigError(Exception):
    """A kubeconfig that cannot be used; the message names the file, the reason and the remedy."""


@dataclass(frozen=True, slots=True)
class Impersonation:
    """The user that requests are made for: `as`, `as-uid`, `as-groups` and `as-user-extra` of a kubeconfig's user."""

    user: str
    uid: str = ""
    groups: tuple[str, ...] = ()
    extra: tuple[tuple[str, tuple[str, ...]], ...] = ()
    """Pairs of a name and its values."""


@dataclass(frozen=True, slots=True)
class Origin:
    """Where a `ClusterAccess` was read from: the kubeconfig, then the certificate files it names; and the context."""

    files: tuple[Path, ...]
    context: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterAccess:
    """A server's address and one identity. Certificates and keys are PEM; `token_file` is read again, because its token
    may be rotated."""

    server: str
    certificate_authority: bytes = b""
    client_certificate: bytes = b""
    client_key: bytes = field(default=b"", repr=False)
    token: str = field(default="", repr=False)
    token_file: str = ""
    username: str = ""
    password: str = field(default="", repr=False)
    """For servers that accept names and passwords, as webhooks may; an API server does not."""
    impersonated: Impersonation | None = None
    tls_server_name: str = ""
    insecure_skip_tls_verify: bool = False
    namespace: str = "default"
    socket: str = ""
    """A Unix socket of the server, if it runs on this machine. Only its owner may be able to replace it."""
    origin: Origin | None = field(default=None, repr=False, compare=False)
    """If this is set, a running client reloads its certificates when these files change."""
    proxy_url: str = field(default="", repr=False)
    disable_compression: bool = False
    timeout_s: float = 0.0
    """The limit for one request; 0 for the client's default."""
    provider: CredentialProvider | None = field(default=None, repr=False, compare=False)
    """It renews the token or certificate of a credential plugin or an OIDC issuer."""


def with_credential(access: ClusterAccess, credential: Credential) -> ClusterAccess:
    """Return `access` with the credential from an exec plugin or an OIDC issuer.

    If the credential has no certificate, the existing client certificate stays.
    """
    if credential.certificate:
        access = replace(access, client_certificate=credential.certificate, client_key=credential.key)
    return replace(access, token=credential.token)


def proxy_of(access: ClusterAccess) -> Proxy | None:
    """The proxy of an access; None for a direct connection. Raises ValueError."""
    if not access.proxy_url:
        return None
    proxy = Proxy.parse(access.proxy_url)
    return replace(proxy, cas=access.certificate_authority, is_insecure=access.insecure_skip_tls_verify)


def read_kubeconfig(path: Path, context: str = "") -> ClusterAccess:
    """Read the server and identity of a context, by default the current one. Like kubectl, this runs the user's
    credential plugin. Raises KubeconfigError."""
    return _read([Path(path)], context, _NO_OVERRIDES)


def read_user_kubeconfig(
    paths: Sequence[Path], context: str = "", overrides: Overrides = _NO_OVERRIDES
) -> ClusterAccess:
    """Like `read_kubeconfig`, for several files and kubectl's flags.

    The first file that defines a name wins. With `--server`, no file is needed.
    """
    return replace(_read(paths, context, overrides), origin=None)


def read_static_kubeconfig(path: Path, context: str = "") -> ClusterAccess:
    """Like `read_kubeconfig`, but rejects credential plugins: for a server's own connections."""
    return _read([path], context, _NO_OVERRIDES, is_static=True)


def current_context(paths: Sequence[Path]) -> str:
    """The first `current-context` in the files; empty if none has one. Raises KubeconfigError."""
    try:
        return _current([_read_top_level(path) for path in paths])
    except BadConfiguration as error:
        raise KubeconfigError(str(error)) from error


def context_names(paths: Sequence[Path]) -> list[str]:
    """The sorted names of the contexts in all files. Raises KubeconfigError."""
    try:
        return sorted(
            {entry.text("name") for path in paths for entry in _read_top_level(path).sections("contexts")} - {""}
        )
    except BadConfiguration as error:
        raise KubeconfigError(str(error)) from error


def _read_top_level(path: Path) -> Section:
    """Read a file's top level. A file without content is a kubeconfig without entries, as in kubectl."""
    return Section.read(path, lenient=True, may_be_empty=True)


def _current(tops: Sequence[Section]) -> str:
    """The first `current-context` in these kubeconfig files; "" if none has one."""
    return next(filter(None, (top.text("current-context") for top in tops)), "")


def _read(paths: Sequence[Path], context: str, overrides: Overrides, *, is_static: bool = False) -> ClusterAccess:
    """Read a context's cluster and user, with the overrides applied. Raises KubeconfigError.

    As in kubectl, unknown fields only cause a warning, null counts as absent, and other values need the right type.
    """
    try:
        # Without any file, an empty kubeconfig stands in, because flags such as --server can be enough.
        tops = [_read_top_level(path) for path in paths] or [Section(Path("kubeconfig"), "", {})]
        for top in tops:
            if (kind := top.text("kind", "Config")) != "Config":
                raise top.error("kind", f"{kind!r}: must be Config")
        path, context_name = tops[0].file, context or _current(tops)
        if not (context_name or overrides.server or overrides.cluster):
            raise KubeconfigError(f"{path}: no current-context is set; run `kubectl config use-context NAME`")
        context_entry = _named(tops, "context", context_name).only("cluster", "user", "namespace", "extensions")
        cluster = _named(tops, "cluster", overrides.cluster or context_entry.text("cluster")).only(*_CLUSTER_FIELDS)
        cluster = replace(cluster, fields=overrides.apply_to_cluster(cluster.fields))
        name = overrides.user or context_entry.text("user")
        user = _named(tops, "user", name, required=bool(overrides.user) or is_static).only(*_USER_FIELDS)
        user = replace(user, fields=overrides.apply_to_user(user.fields))
        access = replace(
            _read_cluster(cluster),
            namespace=overrides.namespace or context_entry.text("namespace") or "default",
            timeout_s=overrides.request_timeout_s,
        )
        # A running client reloads its certificates when one of these files changes.
        files = (path, *_files(cluster, "certificate-authority"), *_files(user, *_CERTIFICATE))
        access = replace(access, origin=Origin(files, context_name))
        if is_static:  # credential plugins are not allowed
            return replace(access, **_static_identity(user, name))
        return _add_user(access, cluster, user, name)
    except BadConfiguration as error:
        raise KubeconfigError(str(error)) from error


def _read_cluster(cluster: Section) -> ClusterAccess:
    """Return the access to a kubeconfig's cluster, without credentials."""
    if not cluster.text("server"):
        raise cluster.error("server", "the cluster has no server; add its URL")
    access = ClusterAccess(
        server=cluster.text("server"),
        certificate_authority=_bytes(cluster, "certificate-authority"),
        tls_server_name=cluster.text("tls-server-name"),
        insecure_skip_tls_verify=cluster.flag("insecure-skip-tls-verify"),
        proxy_url=cluster.text("proxy-url"),
        disable_compression=cluster.flag("disable-compression"),
    )
    try:
        # Called only to reject an invalid proxy URL now, with the name of its field.
        proxy_of(access)
    except ValueError as error:
        raise cluster.error("proxy-url", str(error)) from None
    return access


def _add_user(access: ClusterAccess, cluster: Section, user: Section, name: str) -> ClusterAccess:
    """The access with the user's credentials.

    As in client-go, credentials are sent only over TLS, and those in the file take precedence over a plugin.
    """
    server = access.server if "://" in access.server else f"http://{access.server}"
    # In `https://user@host/path`, the third part is `user@host`.
    if "@" in server.split("/")[2]:
        raise cluster.error("server", "has a user name: move it to the user's `username` and `password`")
    if not server.lower().startswith("https://"):
        return replace(access, server=server, impersonated=_impersonated(user, name))
    access = replace(access, **_identity(user, name))
    _reject_conflicts(access, cluster, user)
    has_token_or_login = access.token or access.token_file or access.username
    if user.has("exec") and not (has_token_or_login or access.client_certificate):
        fetch = partial(run_plugin, user.section("exec"), _cluster_info(access, cluster))
    elif user.has("auth-provider") and not has_token_or_login:
        from kajitori.client.oidc import get_id_token

        if (provider := user.section("auth-provider")).text("name") != "oidc":
            raise provider.error("name", "only oidc is supported, as in kubectl: use your cloud's credential plugin")
        fetch = partial(get_id_token, provider.section("config"), name)
    else:
        return access
    first = fetch()
    return replace(with_credential(access, first), provider=CredentialProvider(fetch, first), origin=None)


def _reject_conflicts(access: ClusterAccess, cluster: Section, user: Section) -> None:
    """Raise BadConfiguration for credentials or TLS settings that cannot be used together or at all."""
    if access.insecure_skip_tls_verify and access.certificate_authority:
        raise cluster.error("insecure-skip-tls-verify", "conflicts with the certificate authority: remove one")
    if (access.token or access.token_file) and (access.username or access.password):
        raise user.error("token", "conflicts with username and password: remove one")
    if user.has("exec") and user.has("auth-provider"):
        raise user.error("exec", "conflicts with auth-provider: remove one")
    if access.client_certificate and not access.client_key:
        raise user.error("client-key", "required with a client certificate")
    if _CONTROL.search(access.token):
        raise user.error("token", "has a line break: remove that")


def _cluster_info(access: ClusterAccess, cluster: Section) -> dict[str, Any]:
    """The description that a plugin with `provideClusterInfo` gets."""
    extensions = {each.text("name"): each.fields.get("extension") for each in cluster.sections("extensions")}
    return _cluster_fields(access) | {"config": extensions.get("client.authentication.k8s.io/exec")}


def _cluster_fields(access: ClusterAccess) -> dict[str, Any]:
    optional = {
        "certificate-authority-data": _encoded(access.certificate_authority),
        "tls-server-name": access.tls_server_name,
        "insecure-skip-tls-verify": access.insecure_skip_tls_verify,
        "proxy-url": access.proxy_url,
        "disable-compression": access.disable_compression,
    }
    return {"server": access.server} | {name: value for name, value in optional.items() if value}


_CERTIFICATE = ("client-certificate", "client-key")


def _files(entry: Section, *names: str) -> list[Path]:
    """Return the files that these fields name, except those whose content is embedded as `<name>-data`."""
    in_files = (name for name in names if entry.text(name) and not entry.has(f"{name}-data"))
    return [Path(_resolve_path(entry.file, entry.text(name))) for name in in_files]


def read_users(path: Path) -> tuple[Mapping[str, ClusterAccess], str]:
    """Every user by name, without a server, and the name of the current context's user. Raises KubeconfigError."""
    try:
        top = Section.read(path, lenient=True)
        users = {
            name: ClusterAccess(server="", **_static_identity(entry.section("user"), name))
            for entry in top.sections("users")
            if (name := entry.text("name"))
        }
        current = top.text("current-context")
        contexts = [each.section("context") for each in top.sections("contexts") if each.text("name") == current]
        current_user = contexts[0].text("user") if current and contexts else ""
        return users, current_user
    except BadConfiguration as error:
        raise KubeconfigError(str(error)) from error


def _static_identity(user: Section, name: str) -> dict[str, Any]:
    """The user's `_identity`. Raises KubeconfigError if the user needs a credential plugin."""
    if user.has("exec") or user.has("auth-provider"):
        raise KubeconfigError(f"{user.file}: user {name!r} needs a credential plugin; use a certificate or a token")
    return _identity(user, name)


def _identity(user: Section, name: str) -> dict[str, Any]:
    """Return the user's credentials as keyword arguments for `ClusterAccess`.

    If both are set, `token` is used only while `tokenFile` cannot be read.
    """
    return {
        "client_certificate": _bytes(user, "client-certificate"),
        "client_key": _bytes(user, "client-key"),
        "token": user.text("token"),
        "token_file": _resolve_path(user.file, user.text("tokenFile")),
        "username": user.text("username"),
        "password": user.text("password"),
        "impersonated": _impersonated(user, name),
    }


def _impersonated(user: Section, name: str) -> Impersonation | None:
    """Return the identity in a user's `as` fields, or None if there is none. Raises KubeconfigError."""
    extra = user.section("as-user-extra")
    values = tuple((key, extra.texts(key)) for key in extra.fields)
    impersonation = Impersonation(user.text("as"), user.text("as-uid"), user.texts("as-groups"), values)
    header_values = (
        impersonation.user,
        impersonation.uid,
        *impersonation.groups,
        *chain(*(texts for _, texts in values)),
    )
    if any(_CONTROL.search(text) for text in header_values):
        raise KubeconfigError(f"{user.file}: user {name!r} impersonates a name with a line break: remove that")
    has_other_as_fields = impersonation.uid or impersonation.groups or impersonation.extra
    if has_other_as_fields and not impersonation.user:
        raise KubeconfigError(
            f"{user.file}: user {name!r} impersonates nobody: add `as`, or remove the fields that begin with as-"
        )
    return impersonation if impersonation.user else None


def write_kubeconfig(path: Path, access: ClusterAccess, *, cluster: str = "kajitori", user: str = "admin") -> None:
    """Write a file with one context, `user@cluster`. Only its owner may read it, and readers never see a half-written
    file."""
    user_entry: dict[str, Any] = {}
    if access.client_certificate:
        user_entry["client-certificate-data"] = _encoded(access.client_certificate)
        user_entry["client-key-data"] = _encoded(access.client_key)
    if access.token:
        user_entry["token"] = access.token
    if access.token_file:
        user_entry["tokenFile"] = access.token_file
    if access.username:
        user_entry |= {"username": access.username, "password": access.password}
    if impersonation := access.impersonated:
        extra = {name: list(values) for name, values in impersonation.extra}
        as_fields = {
            "as": impersonation.user,
            "as-uid": impersonation.uid,
            "as-groups": list(impersonation.groups),
            "as-user-extra": extra,
        }
        user_entry |= {name: value for name, value in as_fields.items() if value}
    # The fabric8 client for Java has no default namespace.
    context = {"cluster": cluster, "user": user, "namespace": access.namespace}
    document = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": cluster, "cluster": _cluster_fields(access)}],
        "users": [{"name": user, "user": user_entry}],
        "contexts": [{"name": f"{user}@{cluster}", "context": context}],
        "current-context": f"{user}@{cluster}",
    }
    replace_file(path, dump_yaml(document))


def _named(tops: Sequence[Section], kind: str, name: str, *, required: bool = True) -> Section:
    """Return the cluster, user or context (`kind`) with this name, from the first file in `tops` that has one.

    An empty name gives an empty entry. A missing name raises KubeconfigError if it is `required`, and otherwise logs a
    warning and gives an empty entry.
    """
    section = f"{kind}s"
    if not name:
        return Section(tops[0].file, "", {})
    for top in tops:
        entries = [entry.section(kind) for entry in top.sections(section) if entry.text("name") == name]
        if len(entries) > 1:
            raise top.error(section, f"{name!r} occurs {len(entries)} times: names must be unique")
        if entries:
            return entries[0]
    missing = f"{tops[0].file}: there is no {kind} named {name!r}"
    if required:
        raise KubeconfigError(missing)
    log.warning("%s", missing)
    return Section(tops[0].file, "", {})


def _bytes(entry: Section, name: str) -> bytes:
    """The content of the field `<name>-data`, or else of the file in `<name>`, as in kubectl."""
    if data := entry.binary(f"{name}-data"):
        return data
    if file := entry.text(name):
        return read_file(Path(_resolve_path(entry.file, file)))
    return b""


def _resolve_path(path: Path, file: str) -> str:
    """The path of a file that a kubeconfig names. A relative one is relative to the kubeconfig's folder."""
    return str(path.parent / file) if file else ""


def _encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()
