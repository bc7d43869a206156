"""`kajitori why -f`: runs manifests in a temporary simulated cluster, which is empty or a copy of the user's."""

import asyncio
import logging
import sys
import time
from collections.abc import Sequence
from pathlib import Path

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.api.yaml_documents import YamlError
from kajitori.apiserver.local_client import LocalClient
from kajitori.app.commands.options import WhyOptions
from kajitori.app.commands.why import query_cluster, reporting_failed_reads
from kajitori.client.interface import Client
from kajitori.clone.build import build_copy
from kajitori.clone.files import read_dump
from kajitori.clone.live import read_cluster
from kajitori.clone.settings import CONTROLLERS
from kajitori.clone.source import CloneError, Source
from kajitori.controllers.names import Choice
from kajitori.kit.clock import VirtualClock
from kajitori.kit.encodings import decode_text, read_bytes, read_text
from kajitori.kit.errors import CommandError
from kajitori.kit.translations import Message
from kajitori.sim.groups import shapes_of
from kajitori.sim.virtual_cluster import virtual_cluster
from kajitori.storage.memory import MemoryStorage
from kajitori.why.explanation import WhyError
from kajitori.why.findings import Explanation
from kajitori.why.manifests import explain_manifests
from kajitori.why.masking import hide_credentials
from kajitori.why.questions import Question, Response
from kajitori.why.rehearsal.running import Stage, rehearse
from kajitori.why.rehearsal.sources import Manifest, read_manifests
from kajitori.why.scan import Scan

_NODES = [{"count": 1, "cpu": 10_000, "memory": "100Ti", "pods": 5000}]
_SUFFIXES = (".yaml", ".yml", ".json")
_HEARTBEAT_S = 600.0
_EMPTY = Message("an empty cluster was simulated, so placement, classes, quotas and existing objects were not checked")


def check_manifests(origin: WhyOptions | Path | None, question: Question, files: Sequence[Path]) -> Response:
    """`origin` is the cluster or dump to copy. Raises CommandError and BadArguments."""
    manifests = _read_files(files, question.namespace)
    fits, notes, namespace = list[Explanation](), list[str](), question.namespace or "default"
    try:
        source = read_dump(origin) if isinstance(origin, Path) else None
        if isinstance(origin, WhyOptions):
            objects = [each.obj for each in manifests]
            namespace, fits, source = query_cluster(origin, lambda client, own: _ask(client, own, objects, notes))
        try:
            scan = asyncio.run(_simulate(manifests, namespace, source, question))
        except CloneError as error:
            if isinstance(origin, Path):
                raise
            notes.append(str(error))
            scan = asyncio.run(_simulate(manifests, namespace, None, question))
    except (CloneError, WhyError, StatusError) as error:
        raise CommandError(hide_credentials(str(error))) from error
    scan.notes += map(hide_credentials, notes)
    invalid = {(each.kind, each.namespace, each.name) for each in scan.invalid}
    fits = [each for each in fits if not (each.ok and (each.kind, each.namespace, each.name) in invalid)]
    return Response(fits, rehearsal=scan)


async def _ask(
    client: Client, namespace: str, objects: Sequence[Object], notes: list[str]
) -> tuple[str, list[Explanation], Source | None]:
    """The real cluster gets only reads, dry runs and a query for its scheduler."""
    fits: list[Explanation] = []
    with reporting_failed_reads():
        try:
            fits = await explain_manifests(client, objects, namespace)
        except WhyError as error:
            notes.append(Message(t"the fit beside the pods of other namespaces was not checked: {error}"))
        try:
            source = await read_cluster(client, "the cluster", {namespace_of(each) or namespace for each in objects})
        except CloneError as error:
            notes.append(str(error))
            return namespace, fits, None
    return namespace, fits, source


async def _simulate(manifests: Sequence[Manifest], namespace: str, source: Source | None, question: Question) -> Scan:
    clock, storage = VirtualClock(time.time()), None
    if source:
        await build_copy(source, clock.now()).write(storage := MemoryStorage())
    logging.disable(logging.WARNING)  # controllers log the rejections that become findings
    try:
        nodes, controllers = [] if source else shapes_of(_NODES), None if storage is None else Choice(CONTROLLERS)
        async with virtual_cluster(nodes, clock, _HEARTBEAT_S, copy=storage, controllers=controllers) as cluster:
            stage = Stage(LocalClient(cluster.server), clock, cluster.advance, source.has_all if source else None)
            scan = await rehearse(manifests, namespace, stage, question.select, question.ignore)
    finally:
        logging.disable(logging.NOTSET)
    scan.notes.insert(
        0,
        Message(t"a copy of {source.name} was simulated, without webhooks and operators") if source else _EMPTY,
    )
    return scan


def _read_files(paths: Sequence[Path], namespace: str) -> list[Manifest]:
    manifests = [each for path in paths for each in _read(path)]
    for obj in (each.obj for each in manifests):
        if namespace and namespace_of(obj) not in ("", namespace):
            raise CommandError(f"{obj['kind']} {name_of(obj)} is in the namespace {namespace_of(obj)}: leave out -n")
    return manifests


def _read(path: Path) -> list[Manifest]:
    try:
        if str(path) == "-":
            return list(read_manifests("<stdin>", decode_text(read_bytes(sys.stdin.buffer))))
        if path.is_dir():
            files = (each for each in sorted(path.iterdir()) if each.suffix in _SUFFIXES and each.is_file())
            return [each for file in files for each in _read(file)]
        return list(read_manifests(str(path), read_text(path)))
    except (ValueError, YamlError, OSError) as error:
        raise CommandError(f"{path}: {error}") from error
