"""The links and host ports that the CNI plugins have made for the pods of a node, read from the runtime's notes."""

import base64
import json
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kajitori.network.layout import CNI_NETWORK, POD_BRIDGE

RESULTS = (Path("/var/lib/cni/results"), Path("/var/lib/cni/cache/results"))


@dataclass(frozen=True, slots=True)
class PodResult:
    """The network of one sandbox."""

    container_id: str
    interface: str
    """The name of the link inside the sandbox."""
    sandbox: str
    """The path of the sandbox's network namespace."""
    uplink: str
    """The link outside that leads to the sandbox."""
    port_mappings: tuple[Mapping[str, Any], ...]
    result: Mapping[str, Any]
    noted_in: Path
    """The runtime's note about this network; the file exists as long as the pod has its network."""
    ipam_dir: Path
    """Where the pod's address is reserved, which identifies its node."""
    devices: tuple[str, ...]
    """Further links outside the sandbox, which the bandwidth plugin makes."""


def parse_result(document: Mapping[str, Any], noted_in: Path) -> PodResult | None:
    """None for a pod of a foreign network with the same name."""
    plugins: list[dict[str, Any]] = json.loads(base64.b64decode(document["config"])).get("plugins", [])
    bridge = next((plugin for plugin in plugins if plugin["type"] == "bridge"), None) or {}
    if bridge.get("bridge") != POD_BRIDGE:
        return None
    links = document["result"].get("interfaces", ())
    inside = next((link for link in links if link.get("sandbox")), None) or {}
    outside = [link["name"] for link in links if not link.get("sandbox") and link["name"] != POD_BRIDGE]
    mappings = (document.get("capabilityArgs") or {}).get("portMappings") or ()
    return PodResult(
        document["containerId"],
        document["ifName"],
        inside.get("sandbox", ""),
        outside[0] if outside else "",
        tuple(mappings),
        document["result"],
        noted_in,
        Path(bridge["ipam"]["dataDir"]),
        tuple(outside[1:]),
    )


def read_results(ipam_dir: Path) -> Iterator[PodResult]:
    """The results of one node's sandboxes that still exist."""
    return (found for found in read_all_results() if found.ipam_dir == ipam_dir)


def read_all_results() -> Iterator[PodResult]:
    """The results of the sandboxes that still exist, of all nodes and clusters on this machine."""
    for path in (path for directory in RESULTS for path in directory.glob(f"{CNI_NETWORK}-*")):
        try:
            found = parse_result(json.loads(path.read_text()), path)
        except OSError, ValueError, KeyError, TypeError:
            continue  # half written, just deleted, or in another version's format
        if found is not None and found.sandbox and Path(found.sandbox).exists():
            yield found


def read_host_ports() -> Iterator[tuple[str, int]]:
    """Yield the protocol, in lower case, and the number of each host port of our pods, in any CNI network."""
    for path in (path for directory in RESULTS for path in directory.glob("*-eth0")):
        with suppress(OSError, ValueError, KeyError, TypeError):  # half written, or without host ports
            text = path.read_text()
            # Only the pods of our node agents have its annotations.
            for mapping in json.loads(text)["capabilityArgs"]["portMappings"] if '"io.kajitori.' in text else ():
                fields = {name.lower(): value for name, value in mapping.items()}  # Go reads names in any case
                yield fields["protocol"].lower(), int(fields["hostport"])
