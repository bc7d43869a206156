"""The ports on which a pod listens, from the kernel's tables or from its log."""

import ipaddress
import re
from dataclasses import dataclass
from urllib.parse import urlencode

from kajitori.api.errors import Forbidden, StatusError, TooManyRequests
from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, namespace_of, uid_of
from kajitori.client.interface import Disconnected
from kajitori.kit.clock import within
from kajitori.why.exec_stream import output_of
from kajitori.why.explanation import Evidence
from kajitori.why.facts.containers import containers, declared_ports
from kajitori.why.facts.log_text import Log
from kajitori.why.facts.logs import TIMEOUT_S, report_failure
from kajitori.why.facts.services import AUXILIARY_PORT
from kajitori.why.view import Unreadable, View

_PODS_MAX = 50
_TABLES = ("/proc/net/tcp", "/proc/net/tcp6", "/proc/net/udp", "/proc/net/udp6")
_LISTENING = re.compile(r"^ *\d+: ([0-9A-F]{8}|[0-9A-F]{32}):([0-9A-F]{4}) [0-9A-F:]+ 0A ", re.MULTILINE)
_BOUND_UDP = re.compile(r"^ *\d+: [0-9A-F]+:([0-9A-F]{4}) [0-9A-F:]+ 07 ", re.MULTILINE)
_COMPLETE_BYTES_MAX = 60 << 10
_ANNOUNCED = re.compile(
    r"(?i)\b(?:listening|(?:running|started|serving) (?:on|at))\b.{0,30}?"
    r"(?:(?P<host>127\.0\.0\.1|localhost|0\.0\.0\.0|\[::\]| ):|\bport(?:\(s\))?\W{1,2})(?P<port>\d{2,5})\b"
)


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
    found = set()
    for digits, port in _LISTENING.findall(tables):
        raw = bytes.fromhex(digits)
        ip = ipaddress.ip_address(b"".join(raw[at : at + 4][::-1] for at in range(0, len(raw), 4)))
        ip = getattr(ip, "ipv4_mapped", None) or ip
        found.add((int(port, 16), f"[{ip}]" if ip.version == 6 else str(ip), ip.is_loopback))
    reachable = frozenset(port for port, _, is_local in found if not is_local)
    text = ", ".join(f"{ip}:{port}" for port, ip, _ in sorted(found)) or "none"
    local = frozenset(port for port, _, _ in found) - reachable
    udp = frozenset(int(port, 16) for port in _BOUND_UDP.findall(tables))
    return Sockets(reachable, local, Evidence(f"listening TCP sockets of {pod}", text), udp)


def find_announcements(log: Log) -> list[re.Match[str]]:
    """The lines in which a program names the `port`, and perhaps the `host`, on which it serves its clients."""
    return [each for each in map(_ANNOUNCED.search, log.lines) if each and not AUXILIARY_PORT.search(each.string)]


def infer_sockets(log: Log) -> Sockets | None:
    """Those of a process that has ended. Many programs say `localhost` for any address."""
    if not (matches := find_announcements(log)):
        return None
    reachable = frozenset(int(each["port"]) for each in matches if each["host"] != "127.0.0.1")
    local = frozenset(int(each["port"]) for each in matches) - reachable
    return Sockets(reachable, local, log.evidence(matches[-1]), frozenset())


async def sockets_of(pod: Object, view: View) -> Sockets | None:
    """Runs `cat` in a container. None if that is not possible, or if the sockets are those of the node."""
    running, upgrade = [each.name for each in containers(pod) if each.is_running], view.upgrade
    if upgrade is None or not running or pod["spec"].get("hostNetwork"):
        return None

    async def read() -> Sockets | None:
        view.spend("listening ports of pods", _PODS_MAX)
        query = urlencode({"container": running[0], "command": ("cat", *_TABLES), "stdout": "true"}, doseq=True)
        path = f"{core.POD.path(namespace_of(pod), name_of(pod), 'exec')}?{query}"
        try:
            output = await within(view.clock, TIMEOUT_S, output_of(upgrade, path))
        except Forbidden:
            raise Unreadable("listening ports were not read: this needs the permission to use pods/exec") from None
        except (Disconnected, TimeoutError, TooManyRequests) as error:
            raise await report_failure("listening ports", pod, str(error) or "timed out", view) from None
        except StatusError:  # simulated nodes run no commands
            return None
        return parse_sockets(output.decode(errors="replace"), name_of(pod))

    return await view.once_or_note(("sockets", uid_of(pod)), read)


async def find_other_ports(pod: Object, port: tuple[str, int], view: View) -> list[int]:
    """Return the ports of a pod that does not serve this one, by its sockets or else by those that it declares."""
    protocol, number = port
    if protocol != "SCTP" and (sockets := await sockets_of(pod, view)):
        served = sockets.reachable | sockets.local if protocol == "TCP" else sockets.udp
        return [] if number in served else sorted(sockets.reachable if protocol == "TCP" else served)
    declared = {each["containerPort"]: each.get("name", "") for each in declared_ports(pod)}
    return [] if number in declared else [each for each in declared if not AUXILIARY_PORT.search(declared[each])]
