"""Keeps the reasons why a pod or its containers are stopped in the pod's directory, for the next agent."""

import json
import logging
from dataclasses import asdict
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.api.objects.pods import is_static
from kajitori.kit.files import replace_file
from kajitori.kubelet.pods.state import PodEnd, PodState
from kajitori.kubelet.pods.stops import StopReason

logger = logging.getLogger(__name__)


class StopNotes:
    def __init__(self, pod_dir: Path, state: PodState) -> None:
        self._path = pod_dir / "stops.json"
        self._state = state
        self._saved = self._document()

    def load(self) -> None:
        """Enter the notes of an earlier agent into the state. Without readable ones, exit codes alone decide."""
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
        """Write the notes if they have changed. A failure holds nothing up, because a stop may be what frees a full
        disk."""
        if (notes := self._document()) == self._saved:
            return
        try:
            self._path.parent.mkdir(parents=True, exist_ok=True)
            replace_file(self._path, json.dumps(notes).encode())
            self._saved = notes
        except OSError as error:
            logger.warning("cannot write %s: %s", self._path, error)

    def _document(self) -> Object:
        state = self._state
        # A static pod that a shutdown has ended must start again after the boot.
        end = state.end if state.admitted and not is_static(state.pod) else None
        return {"containers": dict(state.stops), "pod": asdict(end) if end else None}
