"""Reads a dump of a cluster: the output of `kubectl get` or `cluster-info dump`, a support bundle, or must-gather.

A dump of several files may have others, which are skipped and counted. A file that should have objects but cannot be
read is not skipped: its kinds are `Source.failed`.
"""

import re
from contextlib import closing, suppress
from pathlib import Path

import orjson

from kajitori.api.meta import Object, name_of
from kajitori.api.resource import Resource
from kajitori.clone.dump_paths import Place, is_from_api, is_of_collector, kind_named, log_key_of, place_of
from kajitori.clone.dump_text import LOG_BYTES_MAX, Contents, Unreadable, parse_contents, split_logs, tail_of, to_utf8
from kajitori.clone.report import Action
from kajitori.clone.source import CloneError, LogKey, Source
from kajitori.kit.console import progress
from kajitori.kit.packed_files import FILE_BYTES_MAX, PIECE_BYTES, CannotUnpack, PackedFile, files_of, unpacking

KEPT_BYTES_MAX = 4 << 30
"""For the files with objects and the ends of the logs together."""
_LONG_LOG_BYTES_MAX, _LONG_LOGS_BYTES_MAX = 16 << 20, 256 << 20
"""For one long log, and for all. Of further logs, only the usual end is kept."""
_PROGRESS_FILES = 5_000
_SUFFIXES = (".yaml", ".yml", ".json")
_DUMP = "write it with `kubectl get KINDS -A -o yaml`"
_KIND = re.compile(rb'\bkind"?: ?"?([A-Za-z]+?)(?:List)?\b')
_NOT_READ = re.compile("forbidden|could not find the requested resource", re.IGNORECASE)


def read_dump(path: Path, *, with_logs: bool = False, with_long_logs: bool = False) -> Source:
    """Raises CloneError."""
    reader = _Reader(path, with_logs, with_long_logs)
    try:
        with unpacking(path), closing(files_of(path)) as files:
            for count, file in enumerate(files, 1):
                reader.read(file)
                if count % _PROGRESS_FILES == 0:
                    progress(f"read {count:,} files of {path}")
    except CannotUnpack as error:
        raise CloneError(str(error)) from error
    return reader.finish()


class _Reader:
    """The layout is known only when all files have been seen, so their contents wait for `finish`."""

    def __init__(self, path: Path, with_logs: bool, with_long_logs: bool) -> None:
        self._spare_bytes = _LONG_LOGS_BYTES_MAX if with_long_logs else 0
        self._path = path
        self._with_logs = with_logs
        self._source = Source(f"the {'directory' if path.is_dir() else 'file'} {path}")
        self._contents: dict[str, Contents] = {}
        self._failures: list[tuple[str, Resource, str]] = []
        self._kept_bytes = 0
        self._is_cluster_info = False
        """Whether the dump is the standard output of `cluster-info dump`, which by default covers two namespaces."""

    def read(self, file: PackedFile) -> None:
        if not file.name:
            self._read_only_file(file)
        elif (key := log_key_of(file.name)) or file.name.endswith("/logs.txt"):
            if self._with_logs and not file.is_link:  # a link in someone's dump could show any file of this machine
                self._read_log(file, key)
        elif file.name.lower().endswith(_SUFFIXES) and "/._" not in f"/{file.name}":  # macOS adds those to archives
            self._read_objects(file, place_of(file.name))
        elif not any(part.startswith(".") for part in Path(file.name).parts):
            self._skip(file.name, f"files whose names do not end with {', '.join(_SUFFIXES)}")

    def _read_only_file(self, file: PackedFile) -> None:
        data = self._load(file)
        try:
            rest = self._take_logs(data)
            self._is_cluster_info = len(rest) < len(data)
            contents = self._contents[""] = parse_contents(rest, None)
        except Unreadable as error:
            raise CloneError(f"{self._path} {error}: {_DUMP}") from None
        if contents.is_kubeconfig:
            remedy = "put its path in KUBECONFIG, and give --from the name of a context"
            raise CloneError(f"{self._path} is a kubeconfig: {remedy}")
        if contents.others and not contents.objects:
            raise CloneError(f"{self._path} has an entry without apiVersion, kind or metadata.name: {_DUMP}")

    def _read_objects(self, file: PackedFile, place: Place) -> None:
        data = self._load(file)
        self._count(len(data))
        if place.lists_errors and place.resource and _reports_failure(data):
            self._failures.append((file.name, place.resource, "reports that the collector could not read them"))
        try:
            expected = None if place.lists_errors else place.resource
            contents = self._contents[file.name] = parse_contents(self._take_logs(data), expected)
            if expected and contents.others and (is_from_api(file.name) or b'"resourceVersion"' in data):
                self._failures.append((file.name, expected, "has entries in an unknown format"))
        except Unreadable as error:
            self._contents[file.name] = Contents()
            named = {kind_named(kind.decode()) for kind in _KIND.findall(data)} if not is_from_api(file.name) else set()
            kinds = [place.resource] if place.resource else filter(None, named)
            self._failures += [(file.name, kind, str(error)) for kind in kinds]

    def _read_log(self, file: PackedFile, key: LogKey | None) -> None:
        if key is None:
            try:
                self._take_logs(self._load(file))
            except Unreadable:
                self._skip(file.name, "incomplete logs")
            return
        log = bytearray()
        with file.open() as stream:
            while piece := stream.read(PIECE_BYTES):
                del log[: -self._log_bytes]
                log += piece
        if log or not key.previous:  # collectors write an empty file if there is no previous container
            self._keep_log(key, bytes(log))

    def _take_logs(self, data: bytes) -> bytes:
        """Returns the rest. Raises Unreadable."""
        rest, logs = split_logs(data) if b"==== START" in data else (data, {})
        for key, log in logs.items() if self._with_logs else ():
            self._keep_log(key, log)
        return rest

    def _keep_log(self, key: LogKey, log: bytes) -> None:
        kept = tail_of(log, self._log_bytes)
        if len(kept) < len(log):
            self._source.cut_logs.add(key[:3])
        self._spare_bytes -= len(kept)
        self._count(len(kept))
        self._source.logs[key] = kept

    @property
    def _log_bytes(self) -> int:
        return _LONG_LOG_BYTES_MAX if self._spare_bytes > 0 else LOG_BYTES_MAX

    def _load(self, file: PackedFile) -> bytes:
        if (data := file.read()) is not None:
            return to_utf8(data)
        problem = f"{file.name or self._path} is larger than {FILE_BYTES_MAX >> 30} GiB"
        raise CloneError(f"{problem}: split it into files in one directory")

    def _count(self, size_bytes: int) -> None:
        self._kept_bytes += size_bytes
        if self._kept_bytes > KEPT_BYTES_MAX:
            raise CloneError(f"{self._path} has more than {KEPT_BYTES_MAX >> 30} GiB to read: remove some namespaces")

    def _skip(self, name: str, reason: str) -> None:
        self._source.skipped.append(name)
        self._source.report.add(Action.LEFT_OUT, reason, name)

    def finish(self) -> Source:
        source, has_layout = self._source, any(map(is_of_collector, self._contents))
        for name, contents in sorted(self._contents.items()):
            if not contents.kinds or (has_layout and not is_from_api(name)):
                self._skip(name or self._path.name, "files without objects of the cluster")
                continue
            if contents.others:
                self._skip(f"{contents.others:,} in {name or self._path.name}", "entries that are not objects")
            if contents.is_cut:
                source.cut_files.append(name or self._path.name)
                source.report.add(Action.LEFT_OUT, "the missing ends of truncated lists", source.cut_files[-1])
            _add_contents(source, contents, place_of(name).namespace)
        for name, kind, reason in self._failures:
            if not has_layout or is_from_api(name):
                source.failed[kind.group, kind.kind] = f"{name} {reason}"
        source.objects = list({_identity(obj): obj for obj in source.objects}.values())
        if self._is_cluster_info:
            namespaces = {obj["metadata"].get("namespace") for obj in source.objects} - {None}
            source.namespaces = dict.fromkeys(source.kinds - {("", "Node")}, namespaces)
        return source


def _add_contents(source: Source, contents: Contents, namespace: str) -> None:
    """`namespace` is the one in the file's path, which counts only if its objects agree."""
    is_scoped = namespace and all(obj["metadata"].get("namespace") == namespace for obj in contents.objects)
    for kind in contents.kinds:
        scope = (kind, namespace if is_scoped else "")
        source.is_listed[scope] = source.is_listed.get(scope) or not contents.is_selection
        if not is_scoped:
            source.namespaces.pop(kind, None)
        elif kind in source.namespaces or kind not in source.kinds:
            source.namespaces.setdefault(kind, set()).add(namespace)
    source.kinds |= contents.kinds
    source.add(contents.objects)
    source.time_s = max(filter(None, (source.time_s, contents.time_s)), default=None)


def _identity(obj: Object) -> object:
    """Collectors write some objects twice."""
    metadata = obj["metadata"]
    return obj["apiVersion"], obj["kind"], metadata.get("namespace"), name_of(obj), metadata.get("uid") or id(obj)


def _reports_failure(errors: bytes) -> bool:
    """For a support bundle's list of errors, or map of them by namespace. A missing permission or kind is none."""
    with suppress(ValueError, TypeError):
        found = orjson.loads(errors or b"[]") or []
        return not all(map(_NOT_READ.search, found.values() if isinstance(found, dict) else found))
    return True
