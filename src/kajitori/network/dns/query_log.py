"""Logs queries and responses in the format of CoreDNS's `log` plugin, if enabled."""

import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path

import dns.exception
import dns.flags
import dns.message
import dns.name
import dns.opcode
import dns.rcode
import dns.rdataclass
import dns.rdatatype

from kajitori.kit.clock import Clock
from kajitori.kit.log import bounded_file

logger = logging.getLogger(__name__)

Peer = tuple[str, int]

COMMON = (
    '{remote}:{port} - {>id} "{type} {class} {name} {proto} {size} {>do} {>bufsize}"'
    " {rcode} {>rflags} {rsize} {duration}"
)
SHORTCUTS = {"{common}": COMMON, "{combined}": f'{COMMON} "{{>opcode}}"'}
CLASSES = ("success", "denial", "error", "all")
_FLAGS = (("qr", 0x8000), ("aa", 0x400), ("tc", 0x200), ("rd", 0x100), ("ra", 0x80), ("ad", 0x20), ("cd", 0x10))
_PLAIN_BYTES, _TCP_BYTES = 512, 65535


@dataclass(frozen=True, slots=True)
class LogRule:
    """Queries about names below `zone` are logged when their response belongs to one of the classes."""

    zone: dns.name.Name = dns.name.root
    format: str = COMMON
    classes: frozenset[str] = frozenset({"all"})


@dataclass(frozen=True, slots=True)
class Exchange:
    """A query and its response, as bytes, and how long the client waited."""

    query: bytes
    answer: bytes
    peer: Peer
    tcp: bool
    duration_s: float


class QueryLog:
    """Costs nothing while no rule asks for a log."""

    def __init__(
        self, clock: Clock, file: Path | None, rules_of: Callable[[dns.name.Name], tuple[LogRule, ...]]
    ) -> None:
        """Without a file the lines go into this process's own log."""
        self._clock = clock
        self._file = file
        self._rules_of = rules_of
        # A logger without a parent: its many lines must not reach the process's own log.
        self._logger = logging.Logger("kajitori.dns") if file else logger
        self.is_on = False

    def switch(self, on: bool) -> None:
        if on and self._file is not None and not self._logger.handlers:
            self._logger.addHandler(bounded_file(self._file))
        self.is_on = on

    def close(self) -> None:
        self.is_on = False
        if self._file is not None:
            for handler in self._logger.handlers[:]:
                self._logger.removeHandler(handler)
                handler.close()

    def began_s(self) -> float:
        return self._clock.monotonic()

    def note(self, query: bytes, answer: bytes, peer: Peer, *, tcp: bool, began_s: float) -> None:
        exchange = Exchange(query, answer, peer, tcp, self._clock.monotonic() - began_s)
        try:
            message = dns.message.from_wire(query)
            name = message.question[0].name.canonicalize()
        except dns.exception.DNSException, ValueError, IndexError:
            return
        rule = next((rule for rule in self._rules_of(name) if name.is_subdomain(rule.zone)), None)
        if rule is not None and not rule.classes.isdisjoint(("all", class_of(answer))):
            self._logger.info("%s", line(rule.format, message, exchange))


def class_of(answer: bytes) -> str:
    """The class of a response: success if the name has such records, denial if it has none, error if nobody can say."""
    rcode = answer[3] & 0xF
    if rcode == dns.rcode.NXDOMAIN:
        return "denial"
    if rcode != dns.rcode.NOERROR:
        return "error"
    return "success" if answer[6:8] != b"\0\0" else "denial"


def line(form: str, message: dns.message.Message, exchange: Exchange) -> str:
    for place, value in _values(message, exchange).items():
        form = form.replace(place, value)
    return form


def _values(message: dns.message.Message, exchange: Exchange) -> Mapping[str, str]:
    question, (address, port), answer = message.question[0], exchange.peer, exchange.answer
    room = _TCP_BYTES if exchange.tcp else max(message.payload, _PLAIN_BYTES)
    flags = int.from_bytes(answer[2:4], "big")
    return {
        "{remote}": f"[{address}]" if ":" in address else address,
        "{port}": str(port),
        "{>id}": str(message.id),
        "{type}": dns.rdatatype.to_text(question.rdtype),
        "{class}": dns.rdataclass.to_text(question.rdclass),
        "{proto}": "tcp" if exchange.tcp else "udp",
        "{size}": str(len(exchange.query)),
        "{>do}": "true" if message.ednsflags & dns.flags.DO else "false",
        "{>bufsize}": str(room),
        "{>opcode}": str(int(message.opcode())),
        "{rcode}": dns.rcode.to_text(dns.rcode.Rcode.make(answer[3] & 0xF)),
        "{>rflags}": ",".join(name for name, bit in _FLAGS if flags & bit),
        "{rsize}": str(len(answer)),
        "{duration}": f"{exchange.duration_s:.9f}s",
        # Last, because the client chooses the name, which may look like another placeholder.
        "{name}": question.name.to_text().lower(),
    }
