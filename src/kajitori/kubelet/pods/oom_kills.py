"""Recognizes the OOM kills that the runtime has missed, by the counter of the pod's cgroup (v2).

containerd learns of them through an inotify instance for each container. If the user has none left, it reports `Error`.
"""

from collections.abc import Sequence
from dataclasses import replace

from kajitori.kubelet.cgroups.limits import pod_cgroup
from kajitori.kubelet.cgroups.usage import CgroupFiles
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.pods.state import PodState, reported_containers
from kajitori.kubelet.runtime.interface import ContainerRecord, ContainerState

OOM_KILLED, ERROR = "OOMKilled", "Error"
SIGKILL_EXIT_CODE = 137


class OomKills:
    def __init__(self, config: KubeletConfig, state: PodState) -> None:
        self._config = config
        self._state = state
        self._explained_kills: int | None = None
        """The cgroup's counter when it was last read. Earlier kills belong to containers that have already ended."""
        ends = (
            (status.get(field) or {}).get("terminated") or {}
            for status in reported_containers(state.pod)
            for field in ("state", "lastState")
        )
        self._verdicts = {
            end["containerID"].partition("://")[2]: end.get("reason") == OOM_KILLED
            for end in ends
            if "containerID" in end
        }
        """Whether a killed container ran out of memory, by its id. The status has the verdicts of an earlier agent."""

    def correct(self, records: Sequence[ContainerRecord]) -> list[ContainerRecord]:
        """Return the pod's records, with the reason `OOMKilled` where the runtime has missed it."""
        killed = [record for record in records if _is_killed(record)]
        new = [record for record in killed if record.id not in self._verdicts]
        if new or self._explained_kills is None:
            before, self._explained_kills = self._explained_kills, self._count_kills()
            has_risen = before is not None and self._explained_kills > before
            is_missed = has_risen and not any(record.reason == OOM_KILLED for record in new)
            # The node itself kills a container at the end of its grace period.
            self._verdicts |= {each.id: is_missed and each.id not in self._state.kill_deadlines_s for each in new}
        self._verdicts = {record.id: self._verdicts[record.id] for record in killed}
        return [
            replace(record, reason=OOM_KILLED) if record.reason == ERROR and self._verdicts.get(record.id) else record
            for record in records
        ]

    def _count_kills(self) -> int:
        if not self._config.containerd.has_cgroups:
            return 0
        return CgroupFiles(self._config.cgroup_root).oom_kills(pod_cgroup(self._config.cgroup, self._state.pod))


def _is_killed(record: ContainerRecord) -> bool:
    has_ended = record.state is ContainerState.EXITED
    return has_ended and (record.exit_code == SIGKILL_EXIT_CODE or record.reason == OOM_KILLED)
