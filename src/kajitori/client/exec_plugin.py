"""Runs the credential plugin of a kubeconfig's user (`exec`).

Source: "client-go credential plugins" in the Kubernetes authentication reference.
"""

import math
import os
import shutil
import subprocess
import sys

import orjson

from kajitori.api.meta import Object
from kajitori.api.times import parse_timestamp
from kajitori.api.yaml_documents import YamlError, load_yaml
from kajitori.client.credential_provider import Credential
from kajitori.configuration.section import Section

TIMEOUT_S = 300
"""A plugin may wait for the user to log in."""


def run_plugin(plugin: Section, cluster: Object) -> Credential:
    """Run the plugin, and return the credential that it prints.

    `cluster` is for `provideClusterInfo`. Raises BadConfiguration.
    """
    plugin.only("apiVersion", "args", "command", "env", "installHint", "interactiveMode", "provideClusterInfo")
    command = plugin.text("command", required=True)
    # A relative path starts at the kubeconfig's directory. A bare name is searched in PATH.
    if os.sep in command:
        command = str(plugin.file.parent.absolute() / command)
    mode = plugin.text("interactiveMode", one_of=("Never", "IfAvailable", "Always"))
    interactive = mode != "Never" and sys.stdin is not None and sys.stdin.isatty()
    if mode == "Always" and not interactive:
        raise plugin.error("interactiveMode", f"{command} needs a terminal: run this in one")
    spec: Object = {"interactive": interactive}
    if plugin.flag("provideClusterInfo"):
        spec["cluster"] = cluster
    request = {"apiVersion": plugin.text("apiVersion", required=True), "kind": "ExecCredential", "spec": spec}
    environment = {each.text("name", required=True): each.text("value") for each in plugin.sections("env")}
    try:
        output = subprocess.run(
            [shutil.which(command) or command, *plugin.texts("args")],  # on Windows, it may end with .cmd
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
        return _parse_credential(load_yaml(output), plugin.text("apiVersion"))
    except YamlError, ValueError, KeyError, TypeError, AttributeError:
        wanted = f"ExecCredential of {request['apiVersion']} with a token or a certificate and key"
        raise plugin.error("command", f"{command} printed no {wanted}") from None


def _parse_credential(document: Object, api_version: str) -> Credential:
    """The credential in an ExecCredential. Raises ValueError if it is incomplete or of another version."""
    status = document["status"]
    token, certificate, key = (status.get(name) or "" for name in ("token", "clientCertificateData", "clientKeyData"))
    is_complete = (token or certificate) and bool(certificate) == bool(key)
    # The token is sent in a header, so it must not contain a line break.
    if not is_complete or not token.isprintable() or document.get("apiVersion", api_version) != api_version:
        raise ValueError("not a usable credential")
    expires_s = parse_timestamp(expiry) if (expiry := status.get("expirationTimestamp")) else math.inf
    return Credential(token, certificate.encode(), key.encode(), expires_s)
