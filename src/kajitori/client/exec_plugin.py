"""Runs the credential plugin of a kubeconfig's user (`exec`), once. A long-running caller runs it again after a 401.

Source: "client-go credential plugins" in the Kubernetes authentication reference.
"""

import os
import subprocess
import sys

import orjson

from kajitori.api.meta import Object
from kajitori.configuration.section import Section

TIMEOUT_S = 300
"""A plugin may wait for the user to log in."""


def run_plugin(plugin: Section, cluster: Object) -> dict[str, str | bytes]:
    """The credential as fields of `ClusterAccess`. `cluster` is for `provideClusterInfo`. Raises BadConfiguration."""
    command = plugin.text("command", required=True)
    if os.sep in command:
        command = str(plugin.file.parent.absolute() / command)
    interactive = plugin.text("interactiveMode") != "Never" and sys.stdin is not None and sys.stdin.isatty()
    spec = {"interactive": interactive, **({"cluster": cluster} if plugin.flag("provideClusterInfo") else {})}
    request = {"apiVersion": plugin.text("apiVersion", required=True), "kind": "ExecCredential", "spec": spec}
    environment = {each.text("name", required=True): each.text("value") for each in plugin.sections("env")}
    try:
        output = subprocess.run(
            [command, *plugin.texts("args")],
            env={**os.environ, **environment, "KUBERNETES_EXEC_INFO": orjson.dumps(request).decode()},
            stdin=None if interactive else subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            timeout=TIMEOUT_S,
            check=True,
        ).stdout
    except OSError as error:
        hint = plugin.text("installHint") or "install it"
        raise plugin.error("command", f"cannot run {command} ({error.strerror}): {hint}") from None
    except subprocess.SubprocessError:
        raise plugin.error("command", f"{command} failed or timed out: run it by hand to see why") from None
    try:
        status = orjson.loads(output)["status"]
        token, *pair = (status.get(name, "").encode() for name in ("token", "clientCertificateData", "clientKeyData"))
    except (ValueError, KeyError, TypeError, AttributeError):
        token, pair = b"", [b"", b""]
    if not token and not all(pair):
        raise plugin.error("command", f"{command} printed no ExecCredential with a token or a certificate and key")
    return {"token": token.decode(), "client_certificate": pair[0], "client_key": pair[1]}
