"""Plans the actions for a pod's volumes. Each volume has its own, so one that fails or hangs holds up no other."""

from kajitori.api.meta import Object
from kajitori.api.objects.pod_claims import claims_of, used_volumes
from kajitori.kubelet.pods.actions import MountVolume, RefreshVolume
from kajitori.kubelet.pods.plan import Plan
from kajitori.kubelet.pods.state import PodState
from kajitori.kubelet.volumes.pod_volumes import USES


def missing_volumes(state: PodState) -> list[str]:
    """The names of the volumes that are not mounted yet. Those that no container uses never are, so they cannot
    fail."""
    mounted, devices = used_volumes(state.pod)
    missing = (mounted | devices) - state.mounted_volumes
    return [volume["name"] for volume in state.spec.get("volumes") or () if volume["name"] in missing]


def lacks_volumes(state: PodState, container: Object) -> bool:
    """Whether a volume is missing that the container needs: one of its own, or any claim, whose PersistentVolume may
    add a group to all containers."""
    needed = {use["name"] for field in USES for use in container.get(field) or ()}
    needed |= {volume["name"] for volume, _ in claims_of(state.pod)}
    return not needed.isdisjoint(missing_volumes(state))


def mount_volumes(state: PodState, plan: Plan) -> None:
    plan.actions += [MountVolume(name) for name in missing_volumes(state)]


def refresh_volumes(state: PodState, plan: Plan) -> None:
    plan.actions += [RefreshVolume(name) for name in sorted(state.stale_volumes & state.mounted_volumes)]
