"""The ports on which a pod listens, from its node, from the kernel's tables in the pod, or from its log."""

import ipaddress
import re
from collections.abc import Sequence
from dataclasses import dataclass
from urllib.parse import urlencode

from kajitori.api.errors import Forbidden, StatusError, TooManyRequests
from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, namespace_of, uid_of
from kajitori.api.objects.listeners import Listener, parse_listeners
from kajitori.client.interface import Disconnected
from kajitori.kit.addresses import with_port
from kajitori.kit.clock import within
from kajitori.kit.translations import Message
from kajitori.why.exec_stream import output_of
from kajitori.why.explanation import Evidence
from kajitori.why.facts.containers import containers, declared_ports, is_scraped
from kajitori.why.facts.log_text import Log
from kajitori.why.facts.logs import TIMEOUT_S, report_failure
from kajitori.why.facts.network_log import record_of
from kajitori.why.view import Unreadable, View

_PODS_MAX = 50
_TABLES = ("/proc/net/tcp", "/proc/net/tcp6", "/proc/net/udp", "/proc/net/udp6")
_COMPLETE_BYTES_MAX = 60 << 10
_ANNOUNCED = re.compile(
    r"(?i)\b(?:listening|(?:running|start(?:ed|ing)|serving)(?: \w{0,6} ?server)? (?:on|at))\b.{0,30}?"
    r"(?:(?P<host>127\.0\.0\.1|localhost|0\.0\.0\.0|\[::\]| ):|\bport(?:\(s\))?\W{1,2})(?P<port>\d{2,5})\b"
)
_OTHER_PURPOSE = re.compile(r"(?i)metric|prom(etheus)?\b|health|admin|debug|pprof|management|monitor")
"""The words with which such a line says that the port is not for the program's clients."""


@dataclass(frozen=True, slots=True)
class Sockets:
    """`reachable` TCP ports accept connections from outside the pod, and `local` ones only over loopback."""

    reachable: frozenset[int]
    local: frozenset[int]
    evidence: Evidence
    udp: frozenset[int]


def parse_sockets(tables: str, pod: str) -> Sockets | None:
    """None unless the text is a complete table."""
    if "local_address" not in tables or len(tables) > _COMPLETE_BYTES_MAX:
        return None
    return _summarize(parse_listeners(tables.splitlines()), pod)


def _summarize(listeners: Sequence[Listener], pod: str) -> Sockets:
    tcp = sorted((each["port"], each["host"]) for each in listeners if each["protocol"] == "TCP")
    reachable = frozenset(port for port, host in tcp if not ipaddress.ip_address(host).is_loopback)
    local = frozenset(port for port, _ in tcp) - reachable
    udp = frozenset(each["port"] for each in listeners if each["protocol"] == "UDP")
    text = ", ".join(with_port(host, port) for port, host in tcp) or "none"
    return Sockets(reachable, local, Evidence(Message(t"listening TCP sockets of {pod}"), text), udp)


def find_announcements(log: Log) -> list[re.Match[str]]:
    """The lines in which a program names the `port`, and perhaps the `host`, on which it serves its clients."""
    return [each for each in map(_ANNOUNCED.search, log.lines) if each and not _OTHER_PURPOSE.search(each.string)]


def infer_sockets(log: Log) -> Sockets | None:
    """Those of a process that has ended. Many programs say `localhost` for any address."""
    if not (matches := find_announcements(log)):
        return None
    reachable = frozenset(int(each["port"]) for each in matches if each["host"] != "127.0.0.1")
    local = frozenset(int(each["port"]) for each in matches) - reachable
    return Sockets(reachable, local, log.evidence(matches[-1]), frozenset())


async def sockets_of(pod: Object, view: View) -> Sockets | None:
    """Return the sockets of a running pod. None if they cannot be read, or if they are those of the node."""
    return await reported_sockets(pod, view) or await _read_with_cat(pod, view)


async def reported_sockets(pod: Object, view: View) -> Sockets | None:
    """Return the sockets that a node of Kajitori reports beside the network log, while a container runs."""
    is_running = any(each.is_running for each in containers(pod))
    listeners = (await record_of(pod, view)).get("listening") if is_running else None
    return None if listeners is None else _summarize(listeners, name_of(pod))


async def _read_with_cat(pod: Object, view: View) -> Sockets | None:
    running, upgrade = [each.name for each in containers(pod) if each.is_running], view.upgrade
    if upgrade is None or not running or pod["spec"].get("hostNetwork"):
        return None

    async def read() -> Sockets | None:
        view.spend(Message("listening ports of pods"), _PODS_MAX)
        query = urlencode({"container": running[0], "command": ("cat", *_TABLES), "stdout": "true"}, doseq=True)
        path = f"{core.POD.path(namespace_of(pod), name_of(pod), 'exec')}?{query}"
        try:
            output = await within(view.clock, TIMEOUT_S, output_of(upgrade, path))
        except Forbidden:
            raise Unreadable(
                Message("listening ports were not read: this needs the permission to use pods/exec")
            ) from None
        except (Disconnected, TimeoutError, TooManyRequests) as error:
            raise await report_failure(Message("listening ports"), pod, str(error) or "timed out", view) from None
        except StatusError:  # simulated nodes run no commands
            return None
        return parse_sockets(output.decode(errors="replace"), name_of(pod))

    return await view.or_note(view.once(("sockets", uid_of(pod)), read))


async def find_other_ports(pod: Object, port: tuple[str, int], view: View) -> list[int]:
    """Return the ports of a pod that does not serve this one, by its sockets or else by those that it declares."""
    protocol, number = port
    if protocol != "SCTP" and (sockets := await sockets_of(pod, view)):
        served = sockets.reachable | sockets.local if protocol == "TCP" else sockets.udp
        return [] if number in served else sorted(sockets.reachable if protocol == "TCP" else served)
    declared = dict.fromkeys(each["containerPort"] for each in declared_ports(pod))
    return [] if number in declared else [each for each in declared if not is_scraped(each, pod)]
