"""kubectl's connection flags, and how they change the entries of a kubeconfig (client-go's `ConfigOverrides`)."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any


@dataclass(frozen=True, slots=True, kw_only=True)
class Overrides:
    """kubectl's connection flags. Each field is the flag of that name. An empty value changes nothing."""

    cluster: str = ""
    user: str = ""
    namespace: str = ""
    server: str = ""
    certificate_authority: str | Path = ""
    insecure_skip_tls_verify: bool = False
    tls_server_name: str = ""
    proxy_url: str = field(default="", repr=False)
    disable_compression: bool = False
    token: str = field(default="", repr=False)
    client_certificate: str | Path = ""
    client_key: str | Path = ""
    username: str = ""
    password: str = field(default="", repr=False)
    as_user: str = ""
    as_uid: str = ""
    as_groups: tuple[str, ...] = ()
    as_user_extra: tuple[str, ...] = ()
    """Each is `NAME=VALUE`."""
    request_timeout_s: float = 0.0

    def apply_to_cluster(self, fields: Mapping[str, Any]) -> dict[str, Any]:
        """Return the fields of a kubeconfig's cluster, with the command line's flags applied."""
        given = {
            "server": self.server,
            "certificate-authority": _absolute(self.certificate_authority),
            "insecure-skip-tls-verify": self.insecure_skip_tls_verify,
            "tls-server-name": self.tls_server_name,
            "proxy-url": self.proxy_url,
            "disable-compression": self.disable_compression,
        }
        # A flag also drops the fields that would contradict it, such as the TLS name of the replaced server.
        dropped = ["tls-server-name"] if self.server else []
        if self.certificate_authority or self.insecure_skip_tls_verify:
            dropped += ["certificate-authority", "certificate-authority-data", "insecure-skip-tls-verify"]
        return _merge(fields, dropped, given)

    def apply_to_user(self, fields: Mapping[str, Any]) -> dict[str, Any]:
        """Return the fields of a kubeconfig's user, with the command line's flags applied."""
        extra: dict[str, list[str]] = {}
        for name, _, value in (each.partition("=") for each in self.as_user_extra):
            extra.setdefault(name, []).append(value)
        stored_extra = fields.get("as-user-extra")
        given = {
            "token": self.token,
            "client-certificate": _absolute(self.client_certificate),
            "client-key": _absolute(self.client_key),
            "username": self.username,
            "password": self.password,
            "as": self.as_user,
            "as-uid": self.as_uid,
            "as-groups": list(self.as_groups),
            "as-user-extra": stored_extra | extra if isinstance(stored_extra, dict) else extra,
        }
        # A file given by a flag also replaces the kubeconfig's inline `-data` field.
        return _merge(fields, [f"{name}-data" for name in ("client-certificate", "client-key") if given[name]], given)


def _absolute(file: str | Path) -> str:
    """The absolute path of a file in a flag, which is relative to the working directory, not to the kubeconfig."""
    return str(Path(file).absolute()) if file else ""


def _merge(fields: Mapping[str, Any], dropped: Iterable[str], given: Mapping[str, Any]) -> dict[str, Any]:
    """Return `fields` with the `dropped` keys set to None, and then overridden by the non-empty values of `given`."""
    return {**fields, **dict.fromkeys(dropped), **{name: value for name, value in given.items() if value}}
