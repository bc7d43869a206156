"""The cgroups of all pods and of each quality of service, kept as the node's pods need them.

Written when pods come, go or are resized, and once a minute besides, because other programs may change them.
"""

import asyncio
import logging
from collections.abc import Callable, Iterable, Mapping

from kajitori.api.meta import Object
from kajitori.api.objects.pods import GUARANTEED, is_terminal
from kajitori.kit.clock import Clock, within
from kajitori.kit.duty import Duty, Problems
from kajitori.kubelet.cgroups.driver import fitting, set_cgroup
from kajitori.kubelet.cgroups.files import is_unified, limits_huge_pages, limits_swap, make_cgroup
from kajitori.kubelet.cgroups.limits import CgroupTraits, class_cgroup, class_resources
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node.machine import Machine
from kajitori.kubelet.runtime.interface import Resources

logger = logging.getLogger(__name__)

RESYNC_S = 60.0
GATHER_S = 0.1
"""Pods that arrive within this time are handled together."""


def cgroup_traits(config: KubeletConfig, machine: Machine) -> CgroupTraits:
    root = config.cgroup_root
    swap_bytes = machine.swap_bytes if config.offers_swap else 0
    return CgroupTraits(
        machine.memory_bytes,
        is_unified(root),
        tuple(machine.huge_pages) if config.containerd.has_cgroups and limits_huge_pages(root) else (),
        config.limits_cpu,
        swap_bytes if config.containerd.has_cgroups and limits_swap(config.cgroup, root) else None,
    )


class NodeCgroups:
    def __init__(
        self,
        config: KubeletConfig,
        limits: Mapping[str, int],
        pods: Callable[[], Iterable[Object]],
        clock: Clock,
        problems: Problems | None = None,
    ) -> None:
        """`limits` are those for all pods together (see `class_resources`)."""
        self._config = config
        self._limits = limits
        self._pods = pods
        self._clock = clock
        self._duty = Duty("cgroup", logger, clock, problems)
        self._changed = asyncio.Event()
        self._written = dict[str, Resources]()

    def changed(self) -> None:
        """Call this when pods come or go, or when their requests change."""
        self._changed.set()

    async def run(self) -> None:
        while True:
            self._changed.clear()
            with self._duty.attempt():
                await self._write()
            try:
                await within(self._clock, RESYNC_S, self._changed.wait())
            except TimeoutError:
                continue
            await self._clock.sleep(GATHER_S)

    async def _write(self) -> None:
        if not self._config.containerd.has_cgroups:
            return
        config, pods = self._config, (pod for pod in self._pods() if not is_terminal(pod))
        classes = class_resources(pods, self._limits)
        groups = {class_cgroup(config.cgroup, quality): resources for quality, resources in classes.items()}
        # The group above gets the same weight, or the rest of the machine would count for more than all pods.
        above = {config.cgroup: Resources(cpu_shares=classes[GUARANTEED].cpu_shares)}
        for cgroup, resources in (above | groups).items():
            with self._duty.attempt(cgroup):
                if self._written.get(cgroup) == resources:
                    # systemd knows these already, but other programs may have changed the files.
                    make_cgroup(cgroup, fitting(cgroup, resources), config.cgroup_root)
                else:
                    await set_cgroup(cgroup, resources, config.cgroup_root)
                    self._written[cgroup] = resources
