"""Deploys an application into a namespace of its own, checks it, and scans it."""

import json
import secrets
import shlex
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass

from kajitori.api.meta import Object, name_of
from tools.judge.mistakes import Mistake

_COMMAND_S = 300
_PAUSE_S = 5
_WITHOUT_SERVICES_S = 25
"""Long enough for a client to crash twice."""
_SETTLING_S = 15
"""A container that has just been restarted cannot be told from one that is about to crash again."""


class TrialError(Exception):
    """A trial could not be carried out, so it says nothing about `why`."""


class Rejected(TrialError):
    """The API server finds the manifests invalid."""


@dataclass(frozen=True, slots=True)
class Bench:
    """`environment` has KUBECONFIG. `check` is a shell command that exits with 0 if the application in $NAMESPACE
    works. An application is broken if that still fails `patience_s` after its pods last made progress."""

    environment: Mapping[str, str]
    check: str
    patience_s: float

    @contextmanager
    def deploy(self, objects: Sequence[Object]) -> Iterator[str]:
        """Yields the new namespace, and deletes it afterwards. Raises TrialError."""
        namespace = f"judge-{secrets.token_hex(3)}"
        self._kubectl(namespace, f"create namespace {namespace}")
        try:
            # Workloads come last, so that no pod starts before its policies and its configuration exist.
            self._send(namespace, "create", sorted(objects, key=lambda each: "template" in each.get("spec", {})))
            yield namespace
        finally:
            self._kubectl(namespace, f"delete namespace {namespace} --wait=false")

    @contextmanager
    def start_cold(self, objects: Sequence[Object]) -> Iterator[str]:
        """Like `deploy`, but clients start before they can reach their servers, as they do after a power cut."""
        with self.deploy([each for each in objects if each["kind"] != "Service"]) as namespace:
            time.sleep(_WITHOUT_SERVICES_S)
            self._send(namespace, "create", [each for each in objects if each["kind"] == "Service"])
            yield namespace

    def repair(self, namespace: str, mistake: Mistake) -> None:
        """Puts the original object back, as a user would."""
        original, changed = mistake.original, mistake.changed
        if name_of(changed) != name_of(original):
            self._send(namespace, "delete", [changed])
            self._send(namespace, "create", [original])
        else:
            try:
                self._send(namespace, "replace", [original])
            except Rejected:  # the field is immutable
                self._send(namespace, "replace --force", [original])
        # Running containers keep their variables, also those that the kubelet has set for Services.
        if original["kind"] in ("ConfigMap", "Secret") or not self.wait_until_working(namespace):
            self.roll_out(namespace)

    def roll_out(self, namespace: str) -> None:
        """Starts a rolling update of all Deployments."""
        self._kubectl(namespace, "rollout restart deployments")

    def wait_until_settled(self, namespace: str) -> bool:
        """Returns whether the check passes, all Deployments are rolled out, and the check still passes then."""
        if not self.wait_until_working(namespace):
            return False
        done = self._run(["kubectl", "-n", namespace, "rollout", "status", "deployments", "--timeout=240s"], namespace)
        time.sleep(_SETTLING_S)
        return done.returncode == 0 and self.wait_until_working(namespace)

    def wait_until_working(self, namespace: str) -> bool:
        """Returns whether the check passes in time. Its requests are also the application's traffic."""
        most = -1
        deadline_s = 0.0
        while not self.is_working(namespace):
            progress = self._measure_progress(namespace)
            if progress > most:
                # A busy machine starts pods slowly. Each container extends the wait at most twice.
                most = progress
                deadline_s = time.monotonic() + self.patience_s
            elif time.monotonic() > deadline_s:
                return False
            time.sleep(_PAUSE_S)
        return True

    def scan_if_broken(self, commands: Sequence[str], namespace: str) -> list[list[Object]]:
        """Returns the findings of each command, or no entry if the application works."""
        if self.wait_until_working(namespace):
            return []
        scans = [self.scan(why, namespace) for why in commands]
        # It may only have been slow to start.
        return [] if self.is_working(namespace) else scans

    def replace_pods(self, namespace: str) -> None:
        self._kubectl(namespace, "delete pods --all --grace-period=1")

    def scan(self, why: str, namespace: str) -> list[Object]:
        """Returns the findings of a command such as `kajitori why`. Raises TrialError."""
        done = self._run([*shlex.split(why), "-n", namespace, "-o", "json"], namespace)
        try:
            return list(json.loads(done.stdout)["findings"])
        except ValueError, KeyError:
            raise TrialError(f"`{why}` printed no scan: {done.stderr}") from None

    def is_working(self, namespace: str) -> bool:
        return self._run(["sh", "-c", self.check], namespace).returncode == 0

    def _measure_progress(self, namespace: str) -> int:
        """Counts the containers that have started, plus those that are ready."""
        pods = json.loads(self._kubectl(namespace, "get pods -o json"))["items"]
        statuses = (each for pod in pods for each in pod["status"].get("containerStatuses", ()))
        return sum(bool(each.get("containerID")) + each["ready"] for each in statuses)

    def _send(self, namespace: str, verb: str, objects: Sequence[Object]) -> None:
        items = [each | {"metadata": each["metadata"] | {"namespace": namespace}} for each in objects]
        options = "" if verb == "delete" else " --validate=false"
        if items:
            self._kubectl(namespace, f"{verb}{options} -f -", "\n".join(map(json.dumps, items)))

    def _kubectl(self, namespace: str, arguments: str, stdin: str = "") -> str:
        done = self._run(["kubectl", "-n", namespace, *arguments.split()], namespace, stdin)
        if done.returncode == 0:
            return done.stdout
        if " is invalid" in done.stderr:
            raise Rejected(done.stderr)
        raise TrialError(f"`kubectl {arguments}` failed: {done.stderr}")

    def _run(self, command: list[str], namespace: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        environment = {**self.environment, "NAMESPACE": namespace}
        try:
            return subprocess.run(
                command, env=environment, input=stdin, capture_output=True, text=True, timeout=_COMMAND_S, check=False
            )
        except (OSError, subprocess.TimeoutExpired) as error:
            raise TrialError(str(error)) from None
