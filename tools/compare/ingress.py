"""Sends generated requests for generated Ingresses to nginx and to Kajitori's Envoy, and prints the agreement.

Compared are the status, the target of a redirect, the backend, and the path and headers that the backend gets.
"""

import argparse
import base64
import contextlib
import hashlib
import random
import re
import shutil
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from urllib.parse import unquote

from kajitori.api.meta import Object, ObjectKey
from kajitori.api.objects.ingresses import NGINX_PREFIX
from kajitori.network.envoy.resources.model import Lookup
from kajitori.network.ingress.compiler import compile_ingress
from tools.compare.envoy import local_envoy
from tools.compare.ingress_cases import BACKENDS, Request, Site, random_request, random_sites
from tools.compare.nginx import nginx
from tools.harness.echo import LOOPBACK, Response, ask, echo_server

_USERS = b"anna:{SHA}" + base64.b64encode(hashlib.sha1(b"tulip").digest()) + b"\n"
_HEADERS = ("host", "x-forwarded-prefix", "authorization", "x-user")
_REQUESTS_PER_HOST = 20
_SAME, _OTHER = "identical", "other differences"
_NORMALIZED = re.compile(r"/\.\.?(/|\?|$)|%(2[de]|3[0-9]|[46][1-9a-f]|[57][0-9a]|5f|7e)", re.IGNORECASE)
"""A dot segment, or the escape of a character that needs none."""


def _ingresses(hosts: Mapping[str, Sequence[Site]]) -> Iterator[Object]:
    for host, sites in hosts.items():
        for site in sites:
            backend = {"service": {"name": f"s{site.backend}", "port": {"number": 80}}}
            rule = {"host": host, "http": {"paths": [{"path": site.path, "pathType": site.kind, "backend": backend}]}}
            notes = {NGINX_PREFIX + name: value for name, value in site.notes.items()}
            meta = {"namespace": "shop", "name": f"{host}-{site.backend}", "annotations": notes}
            yield {"metadata": meta, "spec": {"rules": [rule]}}


def _lookup(backends: Sequence[int]) -> Lookup:
    def slices(key: ObjectKey) -> list[Object]:
        port = backends[0 if key.name == "auth" else int(key.name[1:])]
        return [{"ports": [{"port": port}], "endpoints": [{"addresses": [LOOPBACK]}]}]

    users = {"data": {"auth": base64.b64encode(_USERS).decode()}, "metadata": {}}
    return Lookup(
        lambda key: {"metadata": key._asdict(), "spec": {"ports": [{"port": 80}]}},
        slices,
        lambda key: users if key.name == "users" else None,
    )


def _outcome(response: Response) -> tuple[object, ...]:
    seen = response.seen
    headers = [seen["headers"].get(name) for name in _HEADERS] if seen else []
    return response.status, seen.get("port"), response.headers["location"] or seen.get("path"), *headers


def _resolved(outcome: tuple[object, ...]) -> list[str]:
    return [re.sub(r"/(x/\.)?\.(?=/)", "", unquote(str(part))) for part in outcome]


def _verdict(request: Request, theirs: tuple[object, ...], ours: tuple[object, ...]) -> str:
    """Names the differences that the manual lists."""
    path = request.path.partition("?")[0]
    if theirs == ours:
        return _SAME
    if ours[0] == 400 and "%2f" in path.lower():
        return "%2F rejected because the host's paths have different access controls"
    if (_NORMALIZED.search(path) or theirs[2] == ours[2] or ours[0] == 302) and _resolved(theirs) == _resolved(ours):
        return "equivalent: dot segments resolved, or other escapes"
    return _OTHER


def compare(program: str, seed: int, cases: int, shown: int = 10) -> Counter[str]:
    rng, counts = random.Random(seed), Counter[str]()
    hosts = {f"h{number}.test": random_sites(rng) for number in range(-(-cases // _REQUESTS_PER_HOST))}
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        backends = [stack.enter_context(echo_server()) for _ in range(BACKENDS)]
        their_port = stack.enter_context(nginx(program, folder, hosts, backends, _USERS))
        envoy, lookup = stack.enter_context(local_envoy(folder)), _lookup(backends)
        envoy.serve(compile_ingress(_ingresses(hosts), lookup, envoy.listen), lookup)
        for number in range(cases):
            host = f"h{number // _REQUESTS_PER_HOST}.test"
            request = random_request(rng, hosts[host])
            theirs, ours = (
                _outcome(ask(port, host, request.path, request.headers, source=request.source))
                for port in (their_port, envoy.listen.http_port)
            )
            counts[verdict := _verdict(request, theirs, ours)] += 1
            if verdict == _OTHER and counts[_OTHER] <= shown:
                print(request, *hosts[host], f"nginx:    {theirs}", f"Kajitori: {ours}\n", sep="\n  ")
            if (number + 1) % 1000 == 0:
                print(f"{number + 1} of {cases} requests", file=sys.stderr)
    return counts


def main(argv: list[str]) -> int:
    parser = argparse.ArgumentParser("./run compare ingress", description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--cases", type=int, default=5000, help="the number of requests")
    parser.add_argument("--nginx", default="nginx", metavar="PROGRAM")
    options = parser.parse_args(argv)
    if (program := shutil.which(options.nginx)) is None:
        parser.error(f"{options.nginx} was not found: apt-get install nginx, or name it with --nginx")
    counts = compare(program, options.seed, options.cases)
    print("| outcome | requests | share |\n|---|--:|--:|")
    for verdict, count in counts.most_common():
        print(f"| {verdict} | {count:,} | {count / options.cases:.1%} |")
    return int(counts[_OTHER] > 0)
