"""Secure settings that every new cluster has by default: an audit log, encrypted Secrets, no anonymous access, and
confined pods.

They are options of the API server and settings of the nodes, like those that users give: the record keeps them, `up
--NAME=...` changes them and `up --NAME=` removes them. An older cluster gets them from its next `up --secure-defaults`
on. Paths in the data directory are written with {data-dir}, because it may be moved.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from kajitori.app.settings import audit_policy
from kajitori.app.settings.secure_files import ANONYMOUS, KUBELET, encryption
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ADMINISTRATORS, ETCD, ClusterRecord
from kajitori.configuration.option import renewed
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file

_HERE = "{data-dir}"
ENCRYPTION = "encryption.yaml"
_KUBELET_FILE = "kubelet.yaml"


@dataclass(frozen=True, slots=True)
class Default:
    """Options that belong together, the file that they name, and the users' options that replace them."""

    options: tuple[str, ...]
    file: str
    content: Callable[[], str]
    instead: tuple[str, ...]


DEFAULTS: Mapping[str, Default] = {
    "audit": Default(
        (
            f"--audit-policy-file={_HERE}/settings/{audit_policy.FILE}",
            f"--audit-log-path={_HERE}/logs/audit.log",
            "--audit-log-maxage=30",
            "--audit-log-maxbackup=10",
            "--audit-log-maxsize=100",
            "--audit-log-compress=true",
        ),
        audit_policy.FILE,
        lambda: audit_policy.AUDIT_POLICY,
        ("audit-policy-file", "audit-log-path", "audit-webhook-config-file"),
    ),
    "anonymous": Default(
        (f"--authentication-config={_HERE}/settings/authentication.yaml",),
        "authentication.yaml",
        lambda: ANONYMOUS,
        ("authentication-config", "anonymous-auth", "oidc-"),
    ),
    "encryption": Default(
        (f"--encryption-provider-config={_HERE}/settings/{ENCRYPTION}",),
        ENCRYPTION,
        encryption,
        ("encryption-provider-config",),
    ),
}


def placed(layout: Layout, options: Sequence[str]) -> tuple[str, ...]:
    """The options with the present path of the data directory."""
    return tuple(option.replace(_HERE, str(layout.root)) for option in options)


def kubelet_settings_file(layout: Layout, record: ClusterRecord) -> str:
    """The path of the nodes' KubeletConfiguration; empty without one."""
    return record.kubelet_config.replace(_HERE, str(layout.root))


def secured(layout: Layout, record: ClusterRecord) -> ClusterRecord:
    """The record with all defaults that none of its options replaces. Creates the files that they name, if missing."""
    options = list(record.apiserver)
    for name, default in DEFAULTS.items():
        if (name == "encryption" and record.store not in ("sqlite", ETCD)) or _overruled(default, options):
            continue  # the store in memory forgets its keys; a user's etcd is shared with servers that have other keys
        options += default.options
        _write_once(layout, default.file, default.content)
    return replace(confined(layout, record), apiserver=tuple(options), administrators=ADMINISTRATORS)


def confined(layout: Layout, record: ClusterRecord) -> ClusterRecord:
    """The record with the default settings of nodes, if it has none. Creates their file, if it is missing."""
    if record.kubelet_config:
        return record
    _write_once(layout, _KUBELET_FILE, lambda: KUBELET)
    return replace(record, kubelet_config=f"{_HERE}/settings/{_KUBELET_FILE}")


def _write_once(layout: Layout, name: str, content: Callable[[], str]) -> None:
    layout.settings.mkdir(mode=0o700, exist_ok=True)
    if not (path := layout.settings / name).exists():
        replace_file(path, content().encode(), 0o600, durable=True)


def _overruled(default: Default, options: Sequence[str]) -> bool:
    return any(option.removeprefix("--").startswith(default.instead) for option in options)


def options_of(layout: Layout, remembered: Sequence[str], given: Sequence[str]) -> tuple[str, ...]:
    """The options of an API server: those that its cluster remembers, changed by those given now."""
    return placed(layout, renewed(drop_conflicting_defaults(remembered, given), given))


def drop_conflicting_defaults(remembered: Sequence[str], given: Sequence[str]) -> tuple[str, ...]:
    """The remembered options, without defaults that conflict with the options given now."""
    kept = list(remembered)
    for name, default in DEFAULTS.items():
        emptied = any(option.endswith("=") for option in given if option.removeprefix("--").startswith(default.instead))
        replaced = name != "audit" and _overruled(default, given)  # another log path keeps the same policy
        if emptied or replaced:
            kept = [option for option in kept if option not in default.options]
    return tuple(kept)


def still_readable(layout: Layout, before: ClusterRecord, after: ClusterRecord) -> ClusterRecord:
    """The record for a cluster that stops encrypting: it keeps the key for reading, and from now on stores Secrets in
    plain text. Raises CommandError.
    """
    encrypts = DEFAULTS["encryption"]
    if encrypts.options[0] not in before.apiserver or _overruled(encrypts, after.apiserver):
        return after
    path, head = layout.settings / ENCRYPTION, "  providers:\n"
    try:
        if _encrypts(path):
            text = path.read_text().replace(head, f"{head}  - identity: {{}}\n", 1)
            replace_file(path, text.encode(), durable=True)
        if _encrypts(path):
            raise CommandError(f"{path}: put `identity: {{}}` first among the providers to store Secrets unencrypted")
    except (OSError, BadConfiguration) as error:
        raise CommandError(str(error)) from error
    return replace(after, apiserver=(*after.apiserver, *encrypts.options))


def has_default_encryption(layout: Layout, record: ClusterRecord) -> bool:
    """Whether the cluster encrypts Secrets with the default file. Raises CommandError."""
    try:
        return DEFAULTS["encryption"].options[0] in record.apiserver and _encrypts(layout.settings / ENCRYPTION)
    except BadConfiguration as error:
        raise CommandError(str(error)) from error


def _encrypts(path: Path) -> bool:
    from kajitori.apiserver.encryption.configuration import read_encryption

    secrets = read_encryption(path).transformer_of("core", "secrets")
    return secrets is not None and bool(secrets.writes_with)
