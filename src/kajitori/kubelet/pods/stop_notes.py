"""Keeps the reasons why a pod or its containers are stopped in the pod's directory, for the next agent."""

import json
import logging
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import asdict

from kajitori.api.meta import Object
from kajitori.api.objects.pods import is_static
from kajitori.kit.files import replace_file
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.pods.state import PodEnd, PodState
from kajitori.kubelet.pods.stops import StopReason

logger = logging.getLogger(__name__)


POWER_OFF = "power-off-stops"
"""In the agent's directory: the ids of the containers that were stopped at the machine's last shutdown."""


def note_power_off(config: KubeletConfig, container_ids: Iterable[str]) -> None:
    """Record the containers that `down` or a shutdown is about to stop. Call this before they get SIGTERM.

    After the next boot, they count as having lost their sandbox, whatever their exit codes were.
    """
    if not config.root_dir.is_dir():  # the data directory was deleted, and must not reappear
        return
    # An interrupted stop may have ended some already. This copy is deleted with the runtime's state, after a stop.
    so_far = config.containerd.state / POWER_OFF
    try:
        earlier = so_far.read_text().split() if so_far.exists() else []
        note = " ".join(sorted({*earlier, *container_ids})).encode()
        replace_file(config.root_dir / POWER_OFF, note, durable=True)
        replace_file(so_far, note)
    except OSError as error:
        logger.warning("cannot note the containers that the shutdown stops: %s", error)


class StopNotes:
    """Saves why a pod and its containers are being stopped in a file, so that a restarted node agent knows it."""

    def __init__(self, config: KubeletConfig, state: PodState) -> None:
        self._path = config.pod_dir(state.uid) / "stops.json"
        self._power_off = config.root_dir / POWER_OFF
        self._state = state
        self._saved = self._document()

    def load(self) -> None:
        """Load the saved stop reasons into the pod's state. Without them, exit codes alone decide restarts."""
        self._load_own()
        with suppress(OSError, ValueError):
            # This file lists the containers of all pods that the machine's last shutdown has stopped. The state drops
            # those of other pods at its first observation.
            powered_off = dict.fromkeys(self._power_off.read_text().split(), StopReason.LOST_SANDBOX)
            self._state.stops = powered_off | self._state.stops

    def _load_own(self) -> None:
        """Load the reasons that `save` has written for this pod. A damaged file is logged and ignored."""
        try:
            notes = json.loads(self._path.read_bytes())
            stops = {container_id: StopReason(reason) for container_id, reason in notes["containers"].items()}
            end = PodEnd(**notes["pod"]) if notes["pod"] else None
        except FileNotFoundError:
            return
        except (OSError, ValueError, LookupError, TypeError, AttributeError) as error:
            logger.warning("cannot read %s: %s", self._path, error)
            return
        self._state.stops, self._state.end, self._saved = stops, end, notes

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
        return {"containers": dict(state.stops), "pod": asdict(end) if end else None}
