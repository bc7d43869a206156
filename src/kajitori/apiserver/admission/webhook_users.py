"""The API server's credentials for webhooks: the users of a kubeconfig, which are named after hosts.

The first existing user of these is used: `hook.team.svc:8443`, `*.team.svc` (port 443), `*`, and the user of the
current context. Source: "Dynamic Admission Control", "Authenticate API servers".
"""

from collections.abc import Iterator, Mapping
from pathlib import Path

from kajitori.client.kubeconfig import ClusterAccess, KubeconfigError, read_users
from kajitori.configuration.section import BadConfiguration


class WebhookUsers:
    def __init__(self, users: Mapping[str, ClusterAccess], current: str = "") -> None:
        self._users = users
        self._current = current

    @staticmethod
    def read(path: Path) -> WebhookUsers:
        """Reads a kubeconfig. Raises BadConfiguration."""
        try:
            return WebhookUsers(*read_users(path))
        except KubeconfigError as error:
            raise BadConfiguration(str(error)) from error

    def of(self, host: str, port: int) -> ClusterAccess | None:
        """The credentials for a host, or None."""
        if not self._users:
            return None
        return next((self._users[name] for name in (*_names(host, port), self._current) if name in self._users), None)


def _names(host: str, port: int) -> Iterator[str]:
    for target in (f"{host}:{port}", *((host,) if port == 443 else ())):
        yield target
        parts = target.split(".")
        yield from ("*." + ".".join(parts[number:]) for number in range(1, len(parts)))
    yield "*"
