"""Responds to DNS queries, from bytes to bytes. Encoded responses are cached."""

import logging
from dataclasses import dataclass

import dns.exception
import dns.message
import dns.opcode
import dns.rcode
import dns.rdataclass

from kajitori.api.meta import ObjectKey
from kajitori.kit import shortcuts
from kajitori.kit.clock import Clock
from kajitori.network.dns.answers import TTL_S, Answer
from kajitori.network.dns.chain import Chain, LocalAddresses, Lookup
from kajitori.network.dns.custom_rules import CustomRules
from kajitori.network.dns.messages import bare_rejection, rejection, render, rotations, size_max, truncation
from kajitori.network.dns.metrics import DnsMetrics, kind_name
from kajitori.network.dns.ready_answers import Ready, ReadyAnswers
from kajitori.network.dns.upstream import Unreachable, Upstream
from kajitori.network.dns.wire import ttl_places
from kajitori.network.dns.zone import Zone

logger = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class ResponderConfig:
    ready_answers: int = 4096
    """Responses cached as bytes; the oldest are evicted."""


class Responder:
    """Both transports call `respond`. Call `forget` when the zone's objects change."""

    ROTATIONS_MAX = 8

    def __init__(
        self,
        zone: Zone,
        upstream: Upstream,
        clock: Clock,
        config: ResponderConfig | None = None,
        metrics: DnsMetrics | None = None,
        local_hosts: LocalAddresses | None = None,
    ) -> None:
        self._zone = zone
        self._local_hosts = local_hosts
        self._upstream = upstream
        self._clock = clock
        self._config = config or ResponderConfig()
        self._metrics = metrics or DnsMetrics()
        self._chain = Chain(CustomRules(), zone, upstream, clock, self._metrics, local_hosts)
        self._has_acl = False
        self._ready = ReadyAnswers(self._config.ready_answers)

    @property
    def kept(self) -> int:
        """The number of cached responses."""
        return len(self._ready)

    def forget(self, service: ObjectKey | None = None) -> None:
        """Objects of this Service have changed, or, without one, others."""
        self._ready.forget(service)

    def customize(self, custom_rules: CustomRules) -> None:
        """Follow these rules from now on."""
        self._chain.close()
        self._chain = Chain(custom_rules, self._zone, self._upstream, self._clock, self._metrics, self._local_hosts)
        self._has_acl = custom_rules.has_acl
        self._zone.ttl_s = TTL_S if custom_rules.cluster_ttl_s is None else custom_rules.cluster_ttl_s
        self._ready.clear()

    def close(self) -> None:
        self._chain.close()

    def respond_at_once(self, query: bytes, *, tcp: bool, client: str = "") -> bytes | None:
        """A cached response; None when it has to be worked out."""
        ready = self._ready.get(self._key(query, tcp, client))
        now_s = self._clock.monotonic()
        if ready is None or ready.expires_s <= now_s:
            return None
        answer = ready.next(query[:2], now_s)
        self._metrics.ready(ready.kind, tcp, ready.rcode, query, answer)
        return answer

    async def respond(self, query: bytes, *, tcp: bool, client: str = "") -> bytes | None:
        """The response; None for a message that gets none: one that is itself a response, or a query that an `acl`
        drops."""
        if len(query) < 12 or query[2] & 0x80:
            return None
        if (query[2] >> 3) & 0xF != dns.opcode.QUERY:
            return bare_rejection(query, dns.rcode.NOTIMP)
        try:
            message = dns.message.from_wire(query)
        except dns.exception.DNSException, ValueError:
            return rejection(query, dns.rcode.FORMERR)
        if len(message.question) != 1 or message.question[0].rdclass != dns.rdataclass.IN:
            return rejection(query, dns.rcode.FORMERR if len(message.question) != 1 else dns.rcode.REFUSED)
        began_s = self._clock.monotonic()
        try:
            plugin, answer = await self._resolve(query, message, tcp, client)
        except Unreachable as unreachable:
            logger.debug("%s: %s", message.question[0].name, unreachable)
            plugin, answer = "forward", rejection(query, dns.rcode.SERVFAIL)
        except Exception:
            # An object or a query that we cannot handle must not leave other clients without a response.
            logger.exception("failed to respond to a query for %s", message.question[0])
            plugin, answer = "", rejection(query, dns.rcode.SERVFAIL)
        if answer is None:
            return None
        duration_s = self._clock.monotonic() - began_s
        self._metrics.worked_out(kind_name(message.question[0].rdtype), tcp, query, answer, plugin, duration_s)
        return answer

    async def _resolve(
        self, query: bytes, message: dns.message.Message, tcp: bool, client: str
    ) -> tuple[str, bytes | None]:
        """The name of the plugin that responded, and the response."""
        question, since = message.question[0], self._ready.version
        result = await self._chain.resolve(Lookup(question.name, question.rdtype, client, query, tcp))
        if result is None:
            return "acl", None
        limit, now_s = size_max(message, tcp), self._clock.monotonic()
        places: tuple[int, ...] = ()
        if isinstance(result.answer, Answer):
            variants = [render(message, each, limit)[2:] for each in rotations(result.answer, self.ROTATIONS_MAX)]
        elif len(result.answer) > limit:
            # It came over TCP or TLS; the client has to do the same.
            return result.plugin, truncation(query)
        else:
            variants = [result.answer[2:]]
            places = ttl_places(result.answer) if result.keep_s > 0 else ()
        ready = Ready(question.rdtype, variants, now_s + result.keep_s, result.scope, places)
        if isinstance(result.answer, Answer) and not shortcuts.is_on("dns-responses"):
            ready.turn = int.from_bytes(query[:2])  # the random id still spreads clients over the addresses
        elif result.keep_s > 0:
            self._ready.keep(self._key(query, tcp, client), ready, since)
        return result.plugin, ready.next(query[:2], now_s)

    def _key(self, query: bytes, tcp: bool, client: str) -> tuple[bytes, bool, str]:
        """With an `acl`, responses depend on the client."""
        return query[2:], tcp, client if self._has_acl else ""
