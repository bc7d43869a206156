"""Selects this machine's PersistentVolumes for the inventory (`volume_inventory`), and keeps their list up to date."""

from collections.abc import Iterable
from pathlib import Path

from kajitori.api.meta import Object, name_of
from kajitori.api.objects import local_path
from kajitori.api.objects.machines import is_of_first_machine
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, update_format
from kajitori.cluster.datadir.volume_claims import known_claims, write_claims
from kajitori.cluster.datadir.volume_copies import CopyState, copy_state
from kajitori.cluster.datadir.volume_inventory import VolumeObject, write_volume_list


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
        has_type_local=local_path.has_type_local(volume),
        has_data=not (local_path.awaits_creation(volume, node) or local_path.awaits_cleanup(volume, node)),
    )


def record_volumes(layout: Layout, record: ClusterRecord, volumes: Iterable[Object]) -> None:
    """Update the lists and the format from all PersistentVolumes of the cluster. Raises OSError."""
    write_volume_list(layout, own_volumes(record, volumes))
    update_format(layout)
    if copy_state(layout) is CopyState.CURRENT:  # any other copy stays as it is
        write_claims(layout.volumes, known_claims(layout))
