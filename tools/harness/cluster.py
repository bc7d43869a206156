"""A real cluster, controlled as by a user: with the `kajitori` command, real kubectl, and HTTP to the Ingress."""

import http.client
import json
import os
import ssl
import subprocess
import sys
import threading
import time
import warnings
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[2]
NOTES = ROOT / "examples" / "notes"
HOST = "notes.localhost"


LIMIT_S = 240.0
"""No wait is given up sooner: on a busy machine, the right thing may take long to happen."""
LIMIT_FACTOR = 3
"""Waits that are long on an idle machine, too, are given up after this many times their usual length."""
RESPONSE_S = 30.0
"""How long a client waits for a response before it counts as lost."""
TIMEOUT = f"--timeout={LIMIT_S:.0f}s"
"""The option of kubectl."""


class Late(UserWarning):
    """Something took longer than on an idle machine. It fails no test, but pytest names it at the end."""


class Wait:
    """A wait for what an idle machine has done within `usual_s`."""

    def __init__(self, what: str, usual_s: float) -> None:
        self._what, self._usual_s, self._began_s = what, usual_s, time.monotonic()
        self._limit_s = max(LIMIT_S, LIMIT_FACTOR * usual_s)

    @property
    def elapsed_s(self) -> float:
        return time.monotonic() - self._began_s

    def go_on(self, last: object = None) -> None:
        """Ends the test if it has waited too long."""
        if self.elapsed_s > self._limit_s:
            raise AssertionError(f"not within {self._limit_s:.0f} s: {self._what}; last: {last!r}")

    def done(self) -> None:
        took(self.elapsed_s, self._what, self._usual_s)


def took(time_s: float, what: str, usual_s: float) -> None:
    """Report a time that is longer than usual."""
    if time_s > usual_s:
        warnings.warn(f"{time_s:.1f} s instead of {usual_s:g}: {what}", Late, stacklevel=4)


def eventually(check: Callable[[], Any], what: str, within_s: float = 60.0) -> Any:
    """Repeat the check until it is true. A failure names what was expected, and the last response."""
    wait, pause = Wait(what, within_s), threading.Event()
    while True:
        began_s = time.monotonic()
        try:
            last = check()
        except (OSError, http.client.HTTPException, subprocess.CalledProcessError, LookupError) as error:
            last = error
        else:
            if last:
                wait.done()
                return last
        wait.go_on(last)
        # Most checks start a program; one after the other without a pause, they would keep a core busy.
        pause.wait(min(max(0.1, time.monotonic() - began_s, wait.elapsed_s / 10), 1.0))


class Cluster:
    """A data directory with the commands for it."""

    def __init__(self, data_dir: Path, port: int = 6443, http_port: int = 80, https_port: int = 443) -> None:
        self.data_dir = data_dir
        self.port, self.http_port, self.https_port = port, http_port, https_port
        self.environment = os.environ | {"KAJITORI_DATA_DIR": str(data_dir), "HTTP_PORT": str(http_port)}
        self.environment["PATH"] = f"{Path(sys.executable).parent}:{self.environment['PATH']}"

    @classmethod
    def at(cls, data_dir: Path) -> Cluster:
        """The cluster that runs in this data directory."""
        record = json.loads((data_dir / "cluster.json").read_text())
        return cls(data_dir, record["port"], record["http_port"], record["https_port"])

    def run(self, *command: str, check: bool = True, stdin: str | None = None) -> subprocess.CompletedProcess[str]:
        result = subprocess.run(
            command, env=self.environment, capture_output=True, text=True, input=stdin, timeout=2 * LIMIT_S, check=False
        )
        if check and result.returncode:
            raise AssertionError(f"{' '.join(command)} ended with {result.returncode}:\n{result.stdout}{result.stderr}")
        return result

    def kajitori(self, *arguments: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        return self.run("kajitori", *arguments, check=check)

    def up(self, *options: str) -> None:
        ports = ("--http-port", str(self.http_port), "--https-port", str(self.https_port), "--port", str(self.port))
        self.kajitori("up", "--detach", "--wait", *ports, *options)

    def down(self, *options: str) -> None:
        self.kajitori("down", "--grace-period=0", *options)

    @property
    def kubectl_command(self) -> tuple[str, ...]:
        """The bundled kubectl itself, which takes half as long as `kajitori kubectl`."""
        return "kubectl", f"--kubeconfig={self.data_dir / 'kubeconfig'}"

    def kubectl(self, *arguments: str, check: bool = True, stdin: str | None = None) -> str:
        return self.run(*self.kubectl_command, *arguments, check=check, stdin=stdin).stdout

    def get(self, *arguments: str) -> dict[str, Any]:
        found: dict[str, Any] = json.loads(self.kubectl("get", *arguments, "-o", "json"))
        return found

    def pods(self, selector: str, namespace: str = "notes") -> dict[str, dict[str, Any]]:
        items = self.get("pods", "-n", namespace, "-l", selector)["items"]
        return {item["metadata"]["name"]: item for item in items}

    def ready_pods(self, selector: str, namespace: str = "notes") -> dict[str, dict[str, Any]]:
        return {name: pod for name, pod in self.pods(selector, namespace).items() if serves(pod)}

    def fetch(self, path: str = "/", *, tls: bool = False, body: str | None = None) -> tuple[int, str]:
        """Status and text of the response to a request through the Ingress."""
        connection: http.client.HTTPConnection
        if tls:
            context = ssl.create_default_context()
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            connection = http.client.HTTPSConnection("127.0.0.1", self.https_port, timeout=RESPONSE_S, context=context)
        else:
            connection = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=RESPONSE_S)
        try:
            headers = {"Host": HOST, "Content-Type": "application/x-www-form-urlencoded"}
            connection.request("POST" if body else "GET", path, body, headers)
            response = connection.getresponse()
            return response.status, response.read().decode()
        finally:
            connection.close()

    def responding(self, requests: int = 30) -> Counter[str]:
        """The number of responses from each pod."""
        return Counter(self.fetch("/whoami")[1] for _ in range(requests))

    def status(self) -> dict[str, Any]:
        found: dict[str, Any] = json.loads(self.kajitori("status", "-o", "json", check=False).stdout)
        return found

    def component_pid(self, name: str) -> int:
        return int(next(part["pid"] for part in self.status()["parts"] if part["name"] == name))


def serves(pod: dict[str, Any]) -> bool:
    """Whether a pod is ready, and stays."""
    conditions = {c["type"]: c["status"] for c in pod["status"].get("conditions", ())}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


class Load:
    """Requests through the Ingress, one after another on a few connections, until stopped."""

    def __init__(self, cluster: Cluster, path: str = "/whoami", workers: int = 3) -> None:
        self._cluster, self._path = cluster, path
        self._stop = threading.Event()
        self.responses: Counter[str] = Counter()
        self.failures: list[str] = []
        self._slowest_s = 0.0
        self._threads = [threading.Thread(target=self._work, daemon=True) for _ in range(workers)]

    def __enter__(self) -> Load:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        for thread in self._threads:
            thread.join()
        took(self._slowest_s, f"the slowest answer to {self._path} under load", 5)

    def _work(self) -> None:
        connection = http.client.HTTPConnection("127.0.0.1", self._cluster.http_port, timeout=RESPONSE_S)
        while not self._stop.wait(0.005):
            began_s = time.monotonic()
            try:
                connection.request("GET", self._path, headers={"Host": HOST})
                response = connection.getresponse()
                text = response.read().decode()
            except (OSError, http.client.HTTPException) as error:
                self.failures.append(repr(error))
                connection.close()
                continue
            self._slowest_s = max(self._slowest_s, time.monotonic() - began_s)
            if response.status == 200:
                self.responses[text] += 1
            else:
                self.failures.append(f"{response.status} {text[:100]}")
