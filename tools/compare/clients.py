"""Presents every form of client certificate to an API server, as a user and as a front proxy, and to a kubelet."""

import argparse
import http.client
import json
import re
import ssl
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing
from http import HTTPStatus
from pathlib import Path
from urllib.parse import urlsplit

from tools.compare.peers.command import Start, start_kajitori
from tools.harness import kubelets
from tools.harness.certificate_forms import ca
from tools.harness.client_forms import ClientForm, bundle_of_all, client_forms
from tools.harness.cluster import eventually
from tools.harness.control_planes import upstream

_REVIEWS = "/apis/authentication.k8s.io/v1/selfsubjectreviews"
_KUBELET_PORT = 10250


def _send(form: ClientForm, port: int, method: str, path: str, headers: Mapping[str, str]) -> tuple[int, str]:
    """Return the response's status and body. A failed handshake counts as a 401."""
    connection = http.client.HTTPSConnection("127.0.0.1", port, context=form.setup.client_context(), timeout=60)
    with closing(connection):
        try:
            connection.request(method, path, "{}" if method == "POST" else None, headers)
            response = connection.getresponse()
        except ssl.SSLError, ConnectionError:
            return HTTPStatus.UNAUTHORIZED, ""
        return response.status, response.read().decode()


def _ask_api_server(form: ClientForm, port: int) -> tuple[str, ...]:
    """Return the authenticated user, followed by its groups, or nothing."""
    status, body = _send(form, port, "POST", _REVIEWS, {"Content-Type": "application/json", "X-Remote-User": "proxied"})
    # A client sends no certificate whose kind of key the server has not offered, and is then anonymous.
    if status == HTTPStatus.UNAUTHORIZED or "system:anonymous" in body:
        return ()
    user = json.loads(body)["status"]["userInfo"]
    return (user["username"], *user["groups"])


def ask_kubelet(form: ClientForm, port: int) -> str:
    """Return the authenticated user, whom the kubelet names when it denies the request, or ""."""
    status, body = _send(form, port, "GET", "/pods", {})
    if status == HTTPStatus.UNAUTHORIZED:
        return ""
    named = re.match(r"Forbidden \(user=(.*?), ", body)
    return named[1] if named else f"status {status}"


def find_api_surprises(start: Start) -> Iterator[str]:
    """Yield the forms that the API server judges otherwise than recorded."""
    expectations: dict[str, Callable[[ClientForm], tuple[str, ...]]] = {
        "client-ca-file": lambda form: (form.user, *form.groups) if form.user else (),
        "requestheader-client-ca-file": lambda form: ("proxied", "system:authenticated") if form.is_trusted else (),
    }
    for flag, expect in expectations.items():
        with tempfile.TemporaryDirectory() as folder:
            files = {each: Path(folder, each) for each in expectations}
            for each, file in files.items():
                file.write_bytes(bundle_of_all() if each == flag else ca().pem)
            with start({**files, "requestheader-username-headers": "X-Remote-User"}) as plane:
                port = urlsplit(plane.target.access.server).port
                assert port
                for name, form in client_forms().items():
                    found = _ask_api_server(form, port)
                    if found != expect(form):
                        yield f"--{flag}, {name}: {found or 'rejected'}"


def _print_verdicts_of_upstreams_kubelet(folder: Path, programs: Path) -> None:
    """Runs on an isolated machine."""
    bundle = folder / "clients.pem"
    bundle.write_bytes(bundle_of_all())
    settings = {"authentication": {"x509": {"clientCAFile": str(bundle)}}, "authorization": {"mode": "Webhook"}}
    with kubelets.upstream_kubelet(programs, folder, settings):
        eventually(lambda: ask_kubelet(client_forms()["for clients"], _KUBELET_PORT), "the kubelet's port")
        for name in sys.stdin.read().splitlines():
            print(f"{name} => {json.dumps(ask_kubelet(client_forms()[name], _KUBELET_PORT))}", flush=True)


def _find_upstreams_surprises(programs: Path) -> Iterator[str]:
    yield from find_api_surprises(lambda flags: upstream(programs, schedules=False, controls=False, server_flags=flags))
    verdicts = dict(kubelets.run_on_machine("tools.compare.clients", client_forms(), programs))
    for name, form in client_forms().items():
        if json.loads(verdicts[name]) != form.user:
            yield f"kubelet, {name}: {verdicts[name]}"


def main(argv: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./run compare clients", description=__doc__)
    parser.add_argument("folder", type=Path, help="has kube-apiserver, etcd and kubelet, which needs root")
    sides = {
        "Kajitori's API server": find_api_surprises(start_kajitori),
        "upstream's API server and kubelet": _find_upstreams_surprises(parser.parse_args(argv).folder),
    }
    is_as_recorded = True
    for name, found in sides.items():
        print(f"== {name}", flush=True)
        surprises = list(found)
        print(*surprises, f"{len(client_forms())} forms, {len(surprises)} verdicts differ from the record", sep="\n")
        is_as_recorded &= not surprises
    return 0 if is_as_recorded else 1


if __name__ == "__main__":
    _print_verdicts_of_upstreams_kubelet(*map(Path, sys.argv[1:]))
