"""Restrictions that volumes bring: only one pod, a limit for each node, only nodes of one zone."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator

import numpy as np

from kajitori.api.meta import Object, ObjectKey, key_of, labels_of, name_of, spec_of
from kajitori.api.well_known import LABEL_BETA_REGION, LABEL_BETA_ZONE, LABEL_REGION, LABEL_ZONE
from kajitori.scheduler.feasibility import claims
from kajitori.scheduler.framework import Change, Cluster, Event, Filter, Unschedulable, first_reasons
from kajitori.scheduler.model.csi import driver_of, handle_of
from kajitori.scheduler.model.disks import clash
from kajitori.scheduler.model.node_table import ABSENT, Column, Mask, NodeTable
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.model.row_cache import Rows
from kajitori.upstream.features import enabled

ZONE_LABELS = {
    LABEL_ZONE: LABEL_ZONE,
    LABEL_REGION: LABEL_REGION,
    LABEL_BETA_ZONE: LABEL_ZONE,
    LABEL_BETA_REGION: LABEL_REGION,
}
"""A volume's labels of topology, each with the label that a node may have instead."""
_Handles = dict[str, set[str]]
"""Maps a driver to its volumes."""


class VolumeRestrictions(Filter):
    """One pod in the cluster may use a ReadWriteOncePod claim, and one on each node a disk that pods name directly."""

    name = "VolumeRestrictions"
    refusal = (
        "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode "
        "already in-use by another pod"
    )
    disk_taken = "node(s) had no available disk"
    wakes_on = Change.POD_LEFT | Change.STORAGE
    yields_to_preemption = True

    def filter(self, pod: PodView, cluster: Cluster) -> Mask | None:
        if self._claim_in_use(pod, cluster):
            return np.zeros(cluster.nodes.rows, bool)
        return self._free_disks(pod, cluster.nodes) if pod.disks else None

    def reasons(self, pod: PodView, refused: Mask, cluster: Cluster) -> Counter[str]:
        disks = [(self.disk_taken, self._free_disks(pod, cluster.nodes))] if pod.disks else []
        return first_reasons(refused, disks, self.refusal)

    def helped_by(self, pod: PodView, event: Event, cluster: Cluster) -> bool:
        if event.claim is not None:
            return event.claim.namespace == pod.namespace and event.claim.name in pod.claims
        there = event.pod
        if there is None:
            return True
        shares = there.namespace == pod.namespace and not pod.claims.keys().isdisjoint(there.claims)
        return shares or clash(pod.disks, there.disks)

    def _claim_in_use(self, pod: PodView, cluster: Cluster) -> bool:
        for name, ephemeral in pod.claims.items():
            key = ObjectKey(pod.namespace, name)
            claim = cluster.claims.get(key)
            if claim is None and not ephemeral:
                raise Unschedulable(f'persistentvolumeclaim "{name}" not found')
            exclusive = claim is not None and "ReadWriteOncePod" in (claim["spec"].get("accessModes") or ())
            if exclusive and cluster.nodes.claim_users[key]:
                return True
        return False

    def _free_disks(self, pod: PodView, nodes: NodeTable) -> Mask:
        def compute(rows: Rows) -> Mask:
            some = range(*rows.indices(nodes.rows)) if isinstance(rows, slice) else rows.tolist()
            return np.array([not any(clash(pod.disks, p.disks) for p in nodes.pods[row].values()) for row in some])

        return nodes.remember((self.name, pod.disks), compute)


class NodeVolumeLimits(Filter):
    """Limits the volumes on a node to the number that their CSI driver reports."""

    name = "NodeVolumeLimits"
    refusal = "node(s) exceed max volume count"
    wakes_on = Change.NODE | Change.POD_LEFT | Change.STORAGE
    yields_to_preemption = True

    def reasons(self, pod: PodView, refused: Mask, cluster: Cluster) -> Counter[str]:
        return first_reasons(refused, list(_with_drivers(_handles([pod], cluster), cluster)), self.refusal)

    def filter(self, pod: PodView, cluster: Cluster) -> Mask | None:
        if not (cluster.csi_nodes or cluster.csi_drivers) or not pod.spec.get("volumes"):
            return None
        wanted = _handles([pod], cluster)
        mask: Mask | None = None
        for _, installed in _with_drivers(wanted, cluster):
            mask = installed if mask is None else mask & installed
        attached = _attached(cluster) if wanted else {}
        for csi_node in cluster.csi_nodes.values() if wanted else ():
            row = cluster.nodes.row(name_of(csi_node))
            limits = _limits(csi_node)
            if row is None or not limits.keys() & wanted.keys():
                continue
            there = _handles(list(cluster.nodes.pods[row].values()), cluster)
            for driver, volumes in attached.get(name_of(csi_node), {}).items():
                there[driver] |= volumes
            if any(len(there[d] | wanted[d]) > limits[d] for d in wanted if d in limits and wanted[d] - there[d]):
                mask = np.ones(cluster.nodes.rows, bool) if mask is None else mask
                mask[row] = False
        return mask


def _with_drivers(drivers: Iterable[str], cluster: Cluster) -> Iterator[tuple[str, Mask]]:
    """For each driver with `preventPodSchedulingIfMissing`, the nodes that have it, and the reason for the others."""
    for name in drivers if enabled("VolumeLimitScaling") else ():
        if (cluster.csi_drivers.get(ObjectKey("", name)) or {}).get("spec", {}).get("preventPodSchedulingIfMissing"):
            installed = np.zeros(cluster.nodes.rows, bool)
            for csi_node in cluster.csi_nodes.values():
                if (row := cluster.nodes.row(name_of(csi_node))) is not None:
                    installed[row] = any(each["name"] == name for each in csi_node["spec"].get("drivers") or ())
            yield f"{name} CSI driver is not installed on the node", installed


def _limits(csi_node: Object) -> dict[str, int]:
    drivers = spec_of(csi_node).get("drivers") or ()
    counts = {driver["name"]: (driver.get("allocatable") or {}).get("count") for driver in drivers}
    return {name: count for name, count in counts.items() if count is not None}


def _handles(pods: list[PodView], cluster: Cluster) -> _Handles:
    """Volumes by driver: existing ones by their handle, those still to be made by their claim."""
    found: _Handles = defaultdict(set)
    for pod in pods:
        existing = [volume["spec"] for volume in claims.bound_volumes(pod, cluster)]
        for volume in (*existing, *(pod.spec.get("volumes") or ())):
            if served := handle_of(volume):
                found[served[0]].add(served[1])
        for claim in claims.claims_to_place(pod, cluster):
            storage_class = claims.storage_class_of(claim, cluster) or {}
            found[driver_of(storage_class.get("provisioner", ""))].add(f"claim {key_of(claim)}")
    return found


def _attached(cluster: Cluster) -> dict[str, _Handles]:
    """Volumes attached to each node. They take a place there even when no pod uses them, until they are detached."""
    found: dict[str, _Handles] = defaultdict(lambda: defaultdict(set))
    for attachment in cluster.volume_attachments.values():
        spec = attachment["spec"]
        volume = cluster.volumes.get(ObjectKey("", spec["source"].get("persistentVolumeName") or ""))
        if volume and (served := handle_of(volume["spec"])):
            found[spec["nodeName"]][spec["attacher"]].add(served[1])
    return found


class VolumeZone(Filter):
    """Volumes labelled with a zone are reached from nodes of that zone, and from nodes without any zone label."""

    name = "VolumeZone"
    refusal = "node(s) had no available volume zone"
    wakes_on = Change.NODE | Change.STORAGE

    def filter(self, pod: PodView, cluster: Cluster) -> Mask | None:
        mask: Mask | None = None
        nodes = cluster.nodes
        for volume in _volumes_of(pod, cluster) if pod.claims else ():
            for key, instead in ZONE_LABELS.items():
                zones = labels_of(volume).get(key)
                if zones is not None:
                    mask = nodes.alive.copy() if mask is None else mask
                    mask &= _in_zone(zones.split("__"), key, instead, nodes)
        if mask is None:
            return None
        zoned = np.logical_or.reduce([nodes.label_column(key) != ABSENT for key in ZONE_LABELS])
        result: Mask = mask | ~zoned
        return result


def _volumes_of(pod: PodView, cluster: Cluster) -> list[Object]:
    for name in pod.claims:
        claim = cluster.claims.get(ObjectKey(pod.namespace, name))
        volume = claims.volume_name(claim) if claim else ""
        if volume and ObjectKey("", volume) not in cluster.volumes:
            raise Unschedulable(f'persistentvolume "{volume}" not found')
    return list(claims.bound_volumes(pod, cluster))


def _in_zone(zones: list[str], key: str, instead: str, nodes: NodeTable) -> Mask:
    def having(label: str) -> Mask:
        column: Column = nodes.label_column(label)
        return np.isin(column, [nodes.value_id(label, zone.strip()) for zone in zones])

    if key == instead:
        return having(key)
    return np.where(nodes.label_column(key) != ABSENT, having(key), having(instead))
