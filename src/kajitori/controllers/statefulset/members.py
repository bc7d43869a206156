"""The summary of a StatefulSet's pods, by ordinal. Pure."""

from typing import NamedTuple

from kajitori.api.meta import Object, is_deleting, labels_of, name_of
from kajitori.api.objects.pods import is_ready, is_terminal, phase
from kajitori.api.well_known import LABEL_CONTROLLER_REVISION_HASH
from kajitori.controllers.pods import is_available, min_ready_s_of
from kajitori.controllers.replicas import replicas_of
from kajitori.controllers.statefulset.identity import first_ordinal, ordinal_in
from kajitori.controllers.tally import Tally


class State(NamedTuple):
    """The facts about one pod that the StatefulSet's plan and status need."""

    revision: str | None
    is_condemned: bool
    """Whether the ordinal is outside the wanted range, so that the pod is to be scaled away."""
    is_ready: bool
    is_available: bool
    is_deleting: bool
    is_terminal: bool

    @property
    def is_healthy(self) -> bool:
        """Whether the pod serves, and will go on serving."""
        return self.is_available and not self.is_deleting


class Members:
    """The pods of one StatefulSet. Those whose names have no ordinal are left out."""

    def __init__(self, statefulset: Object) -> None:
        self._set_name = name_of(statefulset)
        self._min_ready_s = min_ready_s_of(statefulset)
        start = first_ordinal(statefulset)
        self.wanted = range(start, start + replicas_of(statefulset))
        """The ordinals that should have a pod."""
        self.pods: dict[int, Object] = {}
        self.states: Tally[int, State] = Tally()
        self.unchecked: set[int] = set()
        """The pods whose labels and claims have not been checked since they changed. The controller removes them."""

    def put(self, pod: Object, now_s: float) -> None:
        ordinal = ordinal_in(self._set_name, name_of(pod))
        if ordinal is None:
            return
        ready = phase(pod) == "Running" and is_ready(pod)
        state = State(
            revision=labels_of(pod).get(LABEL_CONTROLLER_REVISION_HASH),
            is_condemned=ordinal not in self.wanted,
            is_ready=ready,
            is_available=ready and is_available(pod, self._min_ready_s, now_s),
            is_deleting=is_deleting(pod),
            is_terminal=is_terminal(pod),
        )
        self.pods[ordinal] = pod
        self.states.put(ordinal, state)
        self.unchecked.add(ordinal)

    def drop(self, name: str, now_s: float) -> None:
        ordinal = ordinal_in(self._set_name, name)
        if ordinal is not None:
            self.pods.pop(ordinal, None)
            self.states.drop(ordinal)
            self.unchecked.discard(ordinal)
