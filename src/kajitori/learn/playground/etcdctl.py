"""`etcdctl get` and `watch` on the tab's store. It has etcd's keys and revisions, but no members or key versions."""

from base64 import b64encode
from functools import partial
from typing import NamedTuple

import orjson

from kajitori.api.meta import Object
from kajitori.api.values.go_text import quoted
from kajitori.kit.translations import Message
from kajitori.learn.shell.call import Call, Failure, Program
from kajitori.learn.shell.flags import Flags
from kajitori.learn.shell.utilities import options
from kajitori.storage.interface import FIRST, Compacted, Event, FutureRevision, Record, Storage

_CONNECTION = ("endpoints", "cacert", "cert", "key")
_SHARED = "prefix rev# w,write-out= h,help " + " ".join(f"{each}=" for each in _CONNECTION)
_FLAGS = {"get": "keys-only print-value-only count-only limit#", "watch": "prev-kv"}
_FORMATS = ("simple", "json", "fields")
_USAGE = """Usage:
  etcdctl get KEY [END] [--prefix] [--rev N] [--limit N] [--keys-only | --print-value-only | --count-only]
  etcdctl watch KEY [END] [--prefix] [--rev N] [--prev-kv]
Both take -w simple|json|fields. Try: etcdctl get /registry --prefix --keys-only
"""


class _Range(NamedTuple):
    """The keys from `start` to before `end`."""

    start: str
    end: str

    def has(self, key: str) -> bool:
        return self.start <= key < self.end


def etcdctl(storage: Storage) -> Program:
    return Program(partial(_run, storage), Message("`get` and `watch` show the store's keys and revisions"))


async def _run(storage: Storage, call: Call) -> int:
    flags = options("etcdctl", " ".join((_SHARED, *_FLAGS.values())), call.arguments)
    command = flags.words[0] if flags.words else "help"
    if command == "help" or flags.is_on("help"):
        call.out(_USAGE)
        return 0
    if command not in _FLAGS:
        problem = Message(
            t"`etcdctl {command}` is not available here: the store is in memory, and only the API server writes it"
        )
        raise Failure(f"Error: {call.context.translate(problem)}\n{_USAGE}")
    flags = options(f"etcdctl {command}", f"{_SHARED} {_FLAGS[command]}", call.arguments)
    if flags.text("write-out", "simple") not in _FORMATS:
        raise Failure(f"Error: --write-out must be one of {', '.join(_FORMATS)}", 2)
    if ignored := " ".join(f"--{each}" for each in _CONNECTION if each in flags):
        call.err(call.context.translate(Message(t"[Ignored in the playground: {ignored}]\n")))
    try:
        await (_get if command == "get" else _watch)(storage, call, flags, _range_of(flags))
    except Compacted:
        raise Failure("Error: etcdserver: mvcc: required revision has been compacted") from None
    except FutureRevision:
        raise Failure("Error: etcdserver: mvcc: required revision is a future revision") from None
    return 0


def _range_of(flags: Flags) -> _Range:
    keys, is_prefix = flags.words[1:], flags.is_on("prefix")
    if flags.rest or not 1 <= len(keys) <= (1 if is_prefix else 2):
        raise Failure(
            "Error: " + Message("give one key, and optionally --prefix or the end of a range") + f"\n{_USAGE}", 2
        )
    return _Range(*keys) if keys[1:] else _Range(keys[0], keys[0] + ("\U0010ffff" if is_prefix else "\0"))


async def _get(storage: Storage, call: Call, flags: Flags, keys: _Range) -> None:
    form = flags.text("write-out", "simple")
    if flags.is_on("count-only") and form == "simple":
        raise Failure("Error: --count-only is only for `--write-out=fields`", 2)
    page = await storage.scan("/", at=max(0, flags.number("rev")))
    found = [each for each in page.records if keys.has(each.key)]
    records = [] if flags.is_on("count-only") else found[: max(0, flags.number("limit")) or None]
    if flags.is_on("keys-only"):
        records = [Record(each.key, b"", each.created, each.modified) for each in records]
    revision, more = await storage.revision(), 0 < len(records) < len(found)
    if form == "json":
        kvs = list(map(_as_json, records))
        _print_json(call, _present(header={"revision": revision}, kvs=kvs, more=more, count=len(found)))
    elif form == "fields":
        end = f'"More" : {str(more).lower()}\n"Count" : {len(found)}\n'
        call.out(f'"Revision" : {revision}\n{"".join(map(_as_fields, records))}{end}')
    elif flags.is_on("print-value-only"):
        call.out("".join(f"{each.value.decode()}\n" for each in records))
    else:
        call.out("".join(map(_as_text, records)))
    if not found:
        await _suggest_group(storage, call, keys.start)


async def _suggest_group(storage: Storage, call: Call, key: str) -> None:
    """Upstream's keys for built-in kinds, which tutorials show, have no API group."""
    if (rest := key.removeprefix("/registry/")) == key:
        return
    for record in (await storage.scan("/registry/")).records:
        group, _, path = record.key.removeprefix("/registry/").partition("/")
        if rest and path.startswith(rest):
            note = call.context.translate(Message("Kajitori's keys include the API group"))
            call.err(f"[{note}: /registry/{group}/{rest}]\n")
            return


async def _watch(storage: Storage, call: Call, flags: Flags, keys: _Range) -> None:
    after = max(FIRST, flags.number("rev") - 1) if flags.number("rev") > 0 else await storage.revision()
    await _suggest_group(storage, call, keys.start)
    async for event in storage.watch("/", after):
        if keys.has(event.key):
            _print_event(call, flags, event)


def _print_event(call: Call, flags: Flags, event: Event) -> None:
    record = event.record or Record(event.key, b"", 0, event.revision)
    previous = event.previous if flags.is_on("prev-kv") else None
    kind = "PUT" if event.record else "DELETE"
    if flags.text("write-out") == "json":
        shown = _present(type=int(not event.record), kv=_as_json(record), prev_kv=previous and _as_json(previous))
        _print_json(call, {"Header": {"revision": event.revision}, "Events": [shown]})
    elif flags.text("write-out") == "fields":
        before = _as_fields(previous, "Prev") if previous else ""
        call.out(f'"Revision" : {event.revision}\n"Type" : {kind}\n{before}{_as_fields(record)}')
    else:
        call.out(f"{kind}\n{_as_text(previous) if previous else ''}{_as_text(record)}")


def _present(**fields: object) -> Object:
    """Go's JSON omits zero values."""
    return {name: value for name, value in fields.items() if value}


def _print_json(call: Call, document: Object) -> None:
    call.out(orjson.dumps(document).decode() + "\n")


def _as_text(record: Record) -> str:
    return f"{record.key}\n{record.value.decode()}\n"


def _as_json(record: Record) -> Object:
    key, value = (b64encode(each).decode() for each in (record.key.encode(), record.value))
    return _present(key=key, create_revision=record.created, mod_revision=record.modified, value=value)


def _as_fields(record: Record, prefix: str = "") -> str:
    fields = {
        "Key": quoted(record.key),
        "CreateRevision": record.created,
        "ModRevision": record.modified,
        "Value": quoted(record.value.decode()),
    }
    return "".join(f'"{prefix}{name}" : {value}\n' for name, value in fields.items())
