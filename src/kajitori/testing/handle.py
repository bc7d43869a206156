"""A running test cluster, as a test sees it."""

import asyncio
import os
import re
import shlex
import shutil
import subprocess
import time
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from itertools import takewhile
from pathlib import Path
from typing import Any

from kajitori.api.manifests import Manifests
from kajitori.app.test_cluster.environment import environment_for
from kajitori.app.test_cluster.requests import UNDISTURBED, UNDISTURBED_KUBECONFIG
from kajitori.client.blocking import ApiFailure, BlockingClient
from kajitori.client.kubeconfig import ClusterAccess, read_kubeconfig, write_kubeconfig
from kajitori.cluster.host.kubectl import kubectl_path
from kajitori.sim.node import UNREACHABLE, failure_patch
from kajitori.testing.isolation import DEFAULTS
from kajitori.testing.observed import POLL_S, Fault, RecordedRequest
from kajitori.testing.waiting import MISSING_FIELD, Condition, holds, state_of

__tracebackhide__ = True
"""Keeps pytest from printing the arguments of these functions, which may be Secrets."""

CHAOS_RULES: Sequence[Mapping[str, Any]] = (
    {"on": "", "share": 0.02, "answer": 503},
    {"on": "", "share": 0.02, "answer": 429},
    # Most patches have no precondition and cannot conflict. kopf would wait forever for the change that caused it.
    {"on": "^PUT ", "share": 0.02, "answer": 409},
    {"on": "^(POST|PUT|PATCH|DELETE) ", "share": 0.02, "cut": "after"},
    {"on": "^WATCH ", "share": 0.1, "answer": 410},
    {"on": "^WATCH ", "share": 0.5, "late_s": 1.0},
    {"on": "", "share": 0.3, "delay_s": 0.1},
)
"""The rules of `inject_chaos`. The first rule that matches a request applies."""
_STOOD_STILL = (
    "\n  This call blocked the test's event loop. If an operator runs there, write `await "
    "asyncio.to_thread(cluster.until, ...)`"
)


class Cluster:
    """A running cluster, with the administrator's permissions. `client` can send any request. Faults do not affect
    `client` or these methods, except the program that `run` starts."""

    def __init__(self, kubeconfig: Path, pid: int = 0) -> None:
        self.kubeconfig = kubeconfig
        self.pid = pid
        """The cluster's process; 0 for one that somebody else has started."""
        self.client = BlockingClient(read_kubeconfig(kubeconfig), {UNDISTURBED: "true"})
        self.began_at = self.revision()
        self.faults: list[Fault] = []
        """The results of all calls of `inject_faults`."""
        self._clients = [self.client]

    @property
    def environment(self) -> dict[str, str]:
        """Variables for programs that are to use this cluster and no other."""
        return environment_for(self.kubeconfig, os.environ)

    def as_default(self) -> AbstractContextManager[None]:
        """Within this context, subprocesses and client libraries use only this cluster. The pytest fixtures do this
        automatically."""
        return DEFAULTS.claimed(self.kubeconfig, self.client.access.server)

    def close(self) -> None:
        """Close the connections; the cluster keeps running."""
        for client in self._clients:
            client.close()

    def kubeconfig_of(self, service_account: str, namespace: str = "default") -> Path:
        """A kubeconfig with the permissions of an existing ServiceAccount, such as the operator's."""
        access = self._access_of(service_account, namespace)
        path = self.kubeconfig.with_name(f"{access.namespace}.{service_account.rpartition(':')[2]}.kubeconfig")
        write_kubeconfig(path, access, user=service_account)
        return path

    def acting_as(self, service_account: str, namespace: str = "default") -> AbstractContextManager[None]:
        """Within this context, programs and client libraries that load the default kubeconfig get `kubeconfig_of`."""
        return DEFAULTS.claimed(self.kubeconfig_of(service_account, namespace), self.client.access.server)

    def client_of(self, service_account: str, namespace: str = "default") -> BlockingClient:
        """A client like `client`, with the permissions of an existing ServiceAccount."""
        self._clients.append(BlockingClient(self._access_of(service_account, namespace), {UNDISTURBED: "true"}))
        return self._clients[-1]

    def _access_of(self, account: str, namespace: str) -> ClusterAccess:
        """`account` may also be the user name `system:serviceaccount:NAMESPACE:NAME`."""
        if account.startswith("system:serviceaccount:"):
            namespace, account = account.split(":")[-2:]
        path = self.client.kind("serviceaccount").path(namespace, account)
        token = self.client.request("POST", f"{path}/token", {"spec": {"expirationSeconds": 86_400}})["status"]["token"]
        return replace(self.client.access, client_certificate=b"", client_key=b"", token=token, namespace=namespace)

    def revision(self) -> str:
        """The newest resourceVersion."""
        found: str = self.client.request("GET", "/api/v1/namespaces?limit=1")["metadata"]["resourceVersion"]
        return found

    def apply(self, manifests: Manifests, namespace: str = "default") -> list[dict[str, Any]]:
        """Apply YAML or JSON text, a file, a directory, an object or a list of these, as `kubectl apply --server-side`
        does."""
        return self.client.apply(manifests, namespace)

    def get(self, kind: str, name: str, namespace: str = "default") -> dict[str, Any]:
        """Read one object. `kind` is named as for kubectl. Raises ApiFailure."""
        return self.client.get(kind, name, namespace)

    def all(self, kind: str, namespace: str = "", **query: str) -> list[dict[str, Any]]:
        """List the objects of a kind in one or all namespaces. `query` takes the API's parameters, such as
        labelSelector."""
        return self.client.all(kind, namespace, **query)

    def delete(self, kind: str, name: str, namespace: str = "default") -> None:
        """Delete one object, without waiting until it is gone. Raises ApiFailure."""
        self.client.delete(kind, name, namespace)

    def until(
        self, kind: str, name: str, condition: Condition, namespace: str = "default", within_s: float = 20.0
    ) -> dict[str, Any]:
        """Wait for a condition of an object, and return the object. A failure shows the expected and the actual
        state. A function that reads a field which is not there yet counts as false."""
        deadline = time.monotonic() + within_s
        while True:
            found = self._found(kind, name, namespace)
            try:
                if holds(condition, found):
                    return found or {}
                missing = None
            except MISSING_FIELD as error:
                missing = error
            if time.monotonic() > deadline:
                wanted = condition if isinstance(condition, str) else getattr(condition, "__name__", "the condition")
                raise AssertionError(
                    f"{kind} {namespace}/{name} is not {wanted} after {within_s:g} s: {state_of(condition, found)}"
                    + (f"\n  the condition raised {missing!r}" if missing else "")
                    + "".join(f"\n  {line}" for line in self.events(name, namespace)[-5:])
                    + (_STOOD_STILL if _in_event_loop() else "")
                ) from missing
            time.sleep(POLL_S)

    def _found(self, kind: str, name: str, namespace: str) -> dict[str, Any] | None:
        try:
            return self.get(kind, name, namespace)
        except ApiFailure as error:
            if error.code == 404:
                return None
            raise

    def events(self, name: str = "", namespace: str = "") -> list[str]:
        """The events of one object or of all, one line each, the newest last."""
        query = {"fieldSelector": f"involvedObject.name={name}"} if name else {}
        found = self.all("event", namespace, **query)
        found.sort(key=lambda event: int(event["metadata"]["resourceVersion"]))
        return [_event_line(event) for event in found]

    def inject_faults(self, *rules: Mapping[str, Any], seed: int = 0) -> Fault:
        """Replace the fault rules for clients (`app/test_cluster/fault_rules.py`); without any, the faults end.
        The result says how often they have fired."""
        ids = self.client.request("PUT", "/kajitori/faults", {"rules": rules, "seed": seed})["ids"]
        self.faults.append(Fault(self.client, rules, ids))
        return self.faults[-1]

    def requests(self, on: str = "") -> list[RecordedRequest]:
        """The requests of all clients but the test's own, oldest first. `on` is a regular expression for
        `METHOD /path`. Raises AssertionError if there were too many to record."""
        found = self.client.request("GET", "/kajitori/requests")
        if found["dropped"]:
            raise AssertionError(f"the first {found['dropped']} requests were dropped: call clear_requests() earlier")
        return [RecordedRequest(**each) for each in found["items"] if re.search(on, "{method} {path}".format(**each))]

    def clear_requests(self) -> None:
        """Forget the requests that `requests` would return."""
        self.client.request("DELETE", "/kajitori/requests")

    def inject_chaos(self, seed: int) -> Fault:
        """Inject a random mix of API faults into client requests. The same seed makes the same choices."""
        return self.inject_faults(*CHAOS_RULES, seed=seed)

    def restart_server(self, down_s: float = 1.0) -> None:
        """Drop all connections, and accept no new ones for a while, as a restart of the API server does."""
        self.client.request("PUT", f"/kajitori/outage?seconds={down_s:f}")

    def fail_node(self, name: str, failure: str = UNREACHABLE) -> None:
        """Make a node `Unreachable` or `NotReady` until `recover_node`. Returns when its status says so."""
        self._set_failure(name, failure, "Ready=Unknown" if failure == UNREACHABLE else "Ready=False")

    def recover_node(self, name: str) -> None:
        """Undo `fail_node`. Returns when the node is Ready."""
        self._set_failure(name, None, "Ready")

    def _set_failure(self, name: str, failure: str | None, result: str) -> None:
        self.client.request("PATCH", f"/api/v1/nodes/{name}", failure_patch(failure), "application/merge-patch+json")
        self.until("node", name, result)

    def kubectl(self, *arguments: str, stdin: str | None = None) -> str:
        """Run the bundled kubectl and return its output. Raises AssertionError with its error message if it fails."""
        return _output((str(kubectl_path()), *arguments), self._undisturbed(), stdin)

    def install_chart(self, chart: str | Path, release: str, *options: str, namespace: str = "default") -> str:
        """Install a chart with the `helm` on PATH, and wait until it is ready."""
        helm = shutil.which("helm")
        if helm is None:
            raise LookupError("helm is not on PATH: see https://helm.sh/docs/intro/install")
        names = ("--namespace", namespace, "--create-namespace")
        command = (helm, "upgrade", "--install", release, str(chart), *names, "--wait", *options)
        return _output(command, self._undisturbed(), None)

    def run(self, *command: str, stdin: str | None = None) -> str:
        """Run the program under test with this cluster, and return its output. It meets faults like any client, and has
        the permissions of `acting_as`."""
        acting = Path(os.environ.get("KUBECONFIG", ""))
        kubeconfig = acting if self.pid and acting.parent == self.kubeconfig.parent else self.kubeconfig
        return _output(command, environment_for(kubeconfig, os.environ), stdin)

    def _undisturbed(self) -> dict[str, str]:
        own = self.kubeconfig.with_name(UNDISTURBED_KUBECONFIG)
        return environment_for(own if own.exists() else self.kubeconfig, os.environ)


def _output(command: Sequence[str], environment: Mapping[str, str], stdin: str | None) -> str:
    done = subprocess.run(
        command, env=environment, input=stdin, capture_output=True, encoding="utf-8", timeout=300, check=False
    )
    if done.returncode:
        raise AssertionError(f"{_shown(command)} exited with code {done.returncode}: {done.stderr or done.stdout}")
    return done.stdout


def _shown(command: Sequence[str]) -> str:
    """A command line for an error message. One that is about a Secret is shown without values."""
    if not any("secret" in word.lower() for word in command[1:]):
        return shlex.join(command)
    words = [word.partition("=")[0] for word in command if word.startswith("-")]
    return " ".join([*takewhile(lambda word: not word.startswith("-"), command), *words, "(values redacted)"])


def _in_event_loop() -> bool:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True


def _event_line(event: Mapping[str, Any]) -> str:
    about = event["involvedObject"]
    name = f"{about.get('kind', '')} {about.get('namespace', '')}/{about.get('name', '')}"
    return f"{event.get('type', '')} {event.get('reason', '')} {name}: {event.get('message', '')}"
