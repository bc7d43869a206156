"""Runs every habit of a peer in every role, and every form of certificate as a webhook's."""

import argparse
import tempfile
import time
from collections.abc import Callable, Collection, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack
from pathlib import Path

from tools.compare.peers.roles import ROLES, AggregatedApi, Role, Webhook, create_service, write_configuration
from tools.harness.awkward_peers import HABITS
from tools.harness.certificate_forms import FORMS
from tools.harness.cluster import eventually
from tools.harness.connection import Target
from tools.harness.control_planes import ControlPlane, own_server, upstream
from tools.harness.openssl_forms import OPENSSL_FORMS

_FORMS = (*FORMS, *OPENSSL_FORMS)
ROTATING = "rotating"
"""A plain peer that gets a new certificate, and as an issuer a new key, between two requests."""
UPSTREAM_FAILS = {
    "webhook": ("hanging", "looping", "truncated"),
    "aggregated API": ("hanging", "redirecting", "looping", "truncated", "busy"),
    "issuer": ("hanging", "looping", "truncated"),
    "authorizer": ("hanging", "looping", "truncated"),
}
"""The habits with which kube-apiserver 1.36 fails. It works with all others."""
LIMITATIONS: Mapping[str, tuple[str, ...]] = {
    "webhook": ("oversized", "http2"),
    "aggregated API": ("http2",),
    "issuer": ("oversized", "http2"),
    "authorizer": ("http2",),
}
"""The habits with which only Kajitori fails. docs/reference/limitations.md lists them."""
_SETTLING_S = 15.0
"""How long a first request may fail, because the API server has not yet checked the peer."""

Errors = dict[tuple[str, str], str]
"""The error of each case, by its role and habit or by "certificate" and its form; empty for a success."""
Start = Callable[[Mapping[str, object]], AbstractContextManager[ControlPlane]]


def start_kajitori(flags: Mapping[str, object]) -> AbstractContextManager[ControlPlane]:
    return own_server(*(f"--{name}={value}" for name, value in flags.items()))


def run_cases(start: Start, habits: Collection[str] = (*HABITS, ROTATING)) -> Errors:
    cases: dict[tuple[str, str], Role] = {}
    for title, role in ROLES.items():
        for habit in habits:
            cases[title, habit] = role(f"case-{len(cases)}", habit)
    for form in _FORMS:
        cases["certificate", form.name] = Webhook(f"case-{len(cases)}", setup=form.make())
    # Upstream probes a failing aggregated API without pause, which would slow down all other cases.
    aggregated = {key: role for key, role in cases.items() if isinstance(role, AggregatedApi)}
    others = {key: role for key, role in cases.items() if key not in aggregated}
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        for each in cases.values():
            stack.enter_context(each.peer)
        api = stack.enter_context(start(write_configuration(list(cases.values()), Path(folder)))).target
        create_service(api)
        return _run_together(others, api) | _run_together(aggregated, api)


def _run_together(cases: Mapping[tuple[str, str], Role], api: Target) -> Errors:
    last = Webhook(f"after-{len(cases)}")
    with last.peer, ThreadPoolExecutor(8) as threads:
        for each in (*cases.values(), last):
            each.register(api)
        eventually(lambda: not last.attempt(api), "the last webhook")
        return dict(zip(cases, threads.map(lambda role: _try_twice(role, api), cases.values()), strict=True))


def _try_twice(role: Role, api: Target) -> str:
    """The second request meets the connection and the keys that the first has left."""
    until_s = time.monotonic() + (0 if isinstance(role, Webhook) else _SETTLING_S)
    while (error := role.attempt(api)) and time.monotonic() < until_s:
        time.sleep(1)
    if role.habit == ROTATING:
        role.rotate()
    return error or role.attempt(api)


def find_surprises(errors: Errors, *, is_upstream: bool) -> list[str]:
    """The cases that ended otherwise than recorded."""
    rejections = {form.name: form.rejection for form in _FORMS}
    surprises = []
    for (role, case), error in errors.items():
        if role == "certificate":
            # The peer gives up by itself if Go has not offered the algorithm of its certificate.
            has_reason = rejections[case] in error or (is_upstream and "remote error: tls: handshake failure" in error)
            is_expected = has_reason and bool(rejections[case]) == bool(error)
        else:
            failing = (*UPSTREAM_FAILS[role], *(() if is_upstream else LIMITATIONS.get(role, ())))
            is_expected = bool(error) == (case in failing)
        if not is_expected:
            surprises.append(f"{role}, {case}: {error.strip()[:400] or 'succeeds'}")
    return surprises


def main(argv: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./run compare peers", description=__doc__)
    parser.add_argument("folder", nargs="?", type=Path, help="has kube-apiserver and etcd; checks the recorded results")
    folder = parser.parse_args(argv).folder
    sides: dict[str, Start] = {"Kajitori": start_kajitori}
    if folder:
        sides["upstream"] = lambda flags: upstream(
            folder, schedules=False, controls=False, server_flags={"authorization-mode": None, **flags}
        )
    is_as_recorded = True
    for name, start in sides.items():
        print(f"== {name}", flush=True)
        errors = run_cases(start)
        surprises = find_surprises(errors, is_upstream=name == "upstream")
        print(*surprises, f"{len(errors) - len(surprises)} of {len(errors)} cases end as recorded", sep="\n")
        is_as_recorded &= not surprises
    for role, habits in LIMITATIONS.items():
        print(f"known difference: only upstream works with this {role}: {', '.join(habits)}")
    return 0 if is_as_recorded else 1
