"""Plans the actions for a pod's volumes. Each volume has its own, so one that fails or hangs holds up no other."""

from kajitori.api.meta import Object
from kajitori.api.objects.pod_claims import claims_of, used_volumes
from kajitori.kubelet.pods.actions import MountVolume, RefreshVolume
from kajitori.kubelet.pods.plan import Plan
from kajitori.kubelet.pods.state import PodState
from kajitori.kubelet.volumes.pod_volumes import USES


def missing_volumes(state: PodState) -> list[str]:
    """Return the names of the volumes that a container uses, but that are not mounted yet."""
    mounted, devices = used_volumes(state.pod)
    missing = (mounted | devices) - state.mounted_volumes
    return [volume["name"] for volume in state.spec.get("volumes") or () if volume["name"] in missing]


def lacks_volumes(state: PodState, container: Object) -> bool:
    """Whether the container must wait for a volume that is not mounted yet.

    It needs its own volumes, and also all of the pod's claims, because a PersistentVolume can add a supplemental group
    to every container.
    """
    needed = {use["name"] for field in USES for use in container.get(field) or ()}
    needed |= {volume["name"] for volume, _ in claims_of(state.pod)}
    return not needed.isdisjoint(missing_volumes(state))


def mount_volumes(state: PodState, plan: Plan) -> None:
    plan.actions += [MountVolume(name) for name in missing_volumes(state)]


def refresh_volumes(state: PodState, plan: Plan) -> None:
    plan.actions += [RefreshVolume(name) for name in sorted(state.stale_volumes & state.mounted_volumes)]
