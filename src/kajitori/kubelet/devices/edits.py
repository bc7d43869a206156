"""The changes that devices make to a container, and the error for devices that are not available."""

from dataclasses import dataclass, field

from kajitori.kubelet.runtime.interface import Device, Mount


class DeviceProblem(Exception):
    """A pod cannot get or return its devices now. The operation is retried."""


class AllocationRejected(DeviceProblem):
    """A device plugin rejected the allocation. The pod fails."""


@dataclass(slots=True)
class ContainerEdits:
    default_env: dict[str, str] = field(default_factory=dict)
    """From device plugins. The container's own variables take precedence."""
    env: dict[str, str] = field(default_factory=dict)
    """From CDI. These take precedence over the container's own."""
    mounts: list[Mount] = field(default_factory=list)
    devices: list[Device] = field(default_factory=list)
    annotations: dict[str, str] = field(default_factory=dict)
    groups: list[int] = field(default_factory=list)
    cdi_devices: list[str] = field(default_factory=list)
    """Qualified names such as `example.com/gpu=0` that are left for the runtime to resolve."""
