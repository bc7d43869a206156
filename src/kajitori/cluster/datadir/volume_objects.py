"""Selects this machine's PersistentVolumes for the inventory (`volume_inventory`) and for the history of claims
(`claim_guard`), and keeps both up to date."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path

from kajitori.api.meta import Object, annotations_of, is_deleting, name_of, status_of, uid_of
from kajitori.api.objects import local_path
from kajitori.api.objects.machines import is_of_first_machine
from kajitori.cluster.datadir.claim_guard import admit_mount, record_bindings
from kajitori.cluster.datadir.claim_rule import Binding, History
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.datadir.volume_claims import known_claims, write_claims
from kajitori.cluster.datadir.volume_copies import is_current_copy
from kajitori.cluster.datadir.volume_inventory import VolumeObject, is_same_place, write_volume_list


def own_volumes(record: ClusterRecord, volumes: Iterable[Object]) -> list[VolumeObject]:
    return [_summarize(volume) for volume in volumes if is_own_volume(record, volume)]


def is_own_volume(record: ClusterRecord, volume: Object) -> bool:
    """Whether the volume was provisioned for a real node of this machine, even one that was removed since."""
    if not record.nodes or not local_path.is_local_path(volume):
        return False
    node, path = local_path.node_of(volume), Path(local_path.path_of(volume))
    is_here = node == record.joined_as if record.role.has_joined else is_of_first_machine(node, record.node_name)
    return is_here and path.is_absolute() and path.name == name_of(volume)


def _summarize(volume: Object) -> VolumeObject:
    claim, node = volume["spec"].get("claimRef"), local_path.node_of(volume)
    return VolumeObject(
        local_path.path_of(volume),
        f"{claim.get('namespace')}/{claim.get('name')}" if claim else "",
        has_data=not (local_path.awaits_creation(volume, node) or local_path.awaits_cleanup(volume, node)),
    )


def record_volumes(layout: Layout, record: ClusterRecord, volumes: Sequence[Object]) -> None:
    """Update the lists from all PersistentVolumes of the cluster. Raises OSError."""
    write_volume_list(layout, own_volumes(record, volumes))
    if is_current_copy(layout):  # any other copy stays as it is
        write_claims(layout.volumes, known_claims(layout))
    record_history(layout, record, volumes)


def admit_volume(layout: Layout, volume: Object, is_ephemeral: bool) -> None:
    """Call this before a pod gets a provisioned volume. Raises OSError if it must wait."""
    path = Path(local_path.path_of(volume))
    if path.name == name_of(volume) and is_same_place(path.parent, layout.volumes):
        admit_mount(layout, replace(_binding_of(volume), is_ephemeral=is_ephemeral))


def record_history(layout: Layout, record: ClusterRecord, volumes: Iterable[Object]) -> History:
    """Record the bindings of this machine's volumes, and return the history. Raises OSError."""
    own = [volume for volume in volumes if is_own_volume(record, volume)]
    # A volume that is merely reserved for a name has no binding.
    bindings = [_binding_of(volume) for volume in own if (volume["spec"].get("claimRef") or {}).get("uid")]
    return record_bindings(layout, bindings, {name_of(volume): uid_of(volume) for volume in own})


def _binding_of(volume: Object) -> Binding:
    claim, phase = volume["spec"]["claimRef"], status_of(volume).get("phase")
    is_provisioned_for_claim = name_of(volume) == f"pvc-{claim['uid']}"
    return Binding(
        claim=f"{claim.get('namespace')}/{claim.get('name')}",
        directory=name_of(volume),
        claim_uid=claim["uid"],
        volume_uid=uid_of(volume),
        is_clone=is_provisioned_for_claim and local_path.SOURCE_ANNOTATION in annotations_of(volume),
        is_sized=local_path.is_sized(volume),
        is_bound=phase == "Bound",
        is_used=phase == "Bound" and local_path.NEW_ANNOTATION not in annotations_of(volume),
        is_retired=phase in ("Released", "Failed") or is_deleting(volume),
    )
