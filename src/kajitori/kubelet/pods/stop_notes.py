"""Keeps the reasons why a pod or its containers are stopped in the pod's directory, for the next agent."""

import json
import logging
from collections.abc import Iterable
from dataclasses import asdict

from kajitori.api.meta import Object
from kajitori.api.objects.pods import is_static
from kajitori.kit.files import replace_file
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.pods.state import PodEnd, PodState
from kajitori.kubelet.pods.stops import StopReason

logger = logging.getLogger(__name__)


POWER_OFF = "power-off-stops"
"""In the agent's directory: the ids of the containers and sandboxes that stops of the node have interrupted."""


def read_interrupted(config: KubeletConfig) -> set[str]:
    """The ids that `write_interrupted` has recorded."""
    try:
        return set((config.root_dir / POWER_OFF).read_text().split())
    except OSError, ValueError:
        return set()


def write_interrupted(config: KubeletConfig, ids: set[str]) -> None:
    """Replace the record of what stops of the node have interrupted. A failure is logged: the node must stop."""
    if not config.root_dir.is_dir():  # the data directory was deleted, and must not reappear
        return
    if ids == read_interrupted(config):
        return
    try:
        replace_file(config.root_dir / POWER_OFF, " ".join(sorted(ids)).encode(), durable=True)
    except OSError as error:
        logger.warning("cannot note the containers that the shutdown stops: %s", error)


def note_power_off(config: KubeletConfig, ids: Iterable[str]) -> None:
    """Record the containers and sandboxes that `down` or a shutdown is about to stop. Call this before the signal.

    Earlier entries stay, because no agent may have seen them yet.
    """
    write_interrupted(config, {*read_interrupted(config), *ids})


class StopNotes:
    """Saves why a pod and its containers are being stopped in a file, so that a restarted node agent knows it."""

    def __init__(self, config: KubeletConfig, state: PodState) -> None:
        self._path = config.pod_dir(state.uid) / "stops.json"
        self._config = config
        self._state = state
        self._saved = self._document()

    def load(self) -> None:
        """Load the saved stop reasons into the pod's state. Without them, exit codes alone decide restarts."""
        self._load_own()
        # These are the ids of all pods. The state drops those of other pods at its first observation.
        self._state.shut_down = read_interrupted(self._config)
        self._state.stops = dict.fromkeys(self._state.shut_down, StopReason.LOST_SANDBOX) | self._state.stops

    def _load_own(self) -> None:
        """Load the reasons that `save` has written for this pod. A damaged file is logged and ignored."""
        try:
            notes = json.loads(self._path.read_bytes())
            stops = {container_id: StopReason(reason) for container_id, reason in notes["containers"].items()}
            end = PodEnd(**notes["pod"]) if notes["pod"] else None
            stopped_sandboxes = set(notes.get("sandboxes", ()))
        except FileNotFoundError:
            return
        except (OSError, ValueError, LookupError, TypeError, AttributeError) as error:
            logger.warning("cannot read %s: %s", self._path, error)
            return
        self._state.stops = stops
        self._state.end = end
        self._state.stopped_sandboxes = stopped_sandboxes
        self._saved = notes

    def save(self) -> None:
        """Write the stop reasons to the file if they have changed.

        A failure is only logged, because stopping a container may be what frees a full disk.
        """
        if (notes := self._document()) == self._saved:
            return
        try:
            self._path.parent.mkdir(parents=True, exist_ok=True)
            replace_file(self._path, json.dumps(notes).encode())
            self._saved = notes
        except OSError as error:
            logger.warning("cannot write %s: %s", self._path, error)

    def _document(self) -> Object:
        """The content for the file: why each container is being stopped, and why the pod is being ended, if it is."""
        state = self._state
        # A static pod that a shutdown has ended must start again after the boot.
        end = state.end if state.admitted and not is_static(state.pod) else None
        return {
            "containers": dict(state.stops),
            "pod": asdict(end) if end else None,
            # Without these, each new agent would run the CNI plugins for every finished pod.
            "sandboxes": sorted(state.stopped_sandboxes),
        }
