"""Restrictions that volumes bring: only one pod, a limit for each node, only nodes of one zone."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from typing import Any, override

import numpy as np

from kajitori.api.meta import Object, ObjectKey, key_of, labels_of, name_of, spec_of
from kajitori.api.objects.csi import MIGRATED_DRIVERS
from kajitori.api.well_known import LABEL_BETA_REGION, LABEL_BETA_ZONE, LABEL_REGION, LABEL_ZONE
from kajitori.scheduler.feasibility import claims
from kajitori.scheduler.framework import Change, Cluster, Event, Filter, Unschedulable, first_reasons
from kajitori.scheduler.model.disks import clash
from kajitori.scheduler.model.node_table import ABSENT, Column, Mask, NodeTable
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.model.row_cache import Rows, row_numbers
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
_SUCCESSORS = {
    "awsElasticBlockStore": ("kubernetes.io/aws-ebs", MIGRATED_DRIVERS["awsElasticBlockStore"], "volumeID"),
    "azureDisk": ("kubernetes.io/azure-disk", MIGRATED_DRIVERS["azureDisk"], "diskURI"),
    "cinder": ("kubernetes.io/cinder", MIGRATED_DRIVERS["cinder"], "volumeID"),
    "gcePersistentDisk": ("kubernetes.io/gce-pd", MIGRATED_DRIVERS["gcePersistentDisk"], "pdName"),
    "portworxVolume": ("kubernetes.io/portworx-volume", MIGRATED_DRIVERS["portworxVolume"], "volumeID"),
}
"""Kinds of volume from before CSI: the old provisioner, the driver that replaced it, and the field with the handle."""
_DRIVERS = {provisioner: driver for provisioner, driver, _ in _SUCCESSORS.values()}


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

    @override
    def filter(self, pod: PodView, cluster: Cluster) -> Mask | None:
        if self._claim_in_use(pod, cluster):
            return np.zeros(cluster.nodes.rows, bool)
        return self._free_disks(pod, cluster.nodes) if pod.disks else None

    @override
    def reasons(self, pod: PodView, refused: Mask, cluster: Cluster) -> Counter[str]:
        disks = [(self.disk_taken, self._free_disks(pod, cluster.nodes))] if pod.disks else []
        return first_reasons(refused, disks, self.refusal)

    @override
    def helped_by(self, pod: PodView, event: Event, cluster: Cluster) -> bool:
        """Whether the event may help. A claim matters if it is the pod's, a pod if it shares a claim or a disk."""
        if event.claim is not None:
            return event.claim.namespace == pod.namespace and event.claim.name in pod.claims
        there = event.pod
        if there is None:
            return True
        shares = there.namespace == pod.namespace and not pod.claims.keys().isdisjoint(there.claims)
        return shares or clash(pod.disks, there.disks)

    def _claim_in_use(self, pod: PodView, cluster: Cluster) -> bool:
        """Whether one of the pod's ReadWriteOncePod claims is in use. Raises Unschedulable if a claim is missing."""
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
        """The nodes where no other pod's disks clash with this pod's."""

        def compute(rows: Rows) -> Mask:
            free = []
            for row in row_numbers(rows, nodes.rows):
                is_taken = any(clash(pod.disks, other.disks) for other in nodes.pods[row].values())
                free.append(not is_taken)
            return np.array(free)

        return nodes.remember((self.name, pod.disks), compute)


class NodeVolumeLimits(Filter):
    """Limits the volumes on a node to the number that their CSI driver reports."""

    name = "NodeVolumeLimits"
    refusal = "node(s) exceed max volume count"
    wakes_on = Change.NODE | Change.POD_LEFT | Change.STORAGE
    yields_to_preemption = True

    @override
    def reasons(self, pod: PodView, refused: Mask, cluster: Cluster) -> Counter[str]:
        return first_reasons(refused, list(_with_drivers(_handles([pod], cluster), cluster)), self.refusal)

    @override
    def filter(self, pod: PodView, cluster: Cluster) -> Mask | None:
        if not (cluster.csi_nodes or cluster.csi_drivers) or not pod.spec.get("volumes"):
            return None
        wanted = _handles([pod], cluster)
        if not wanted:
            return None
        mask: Mask | None = None
        for _, installed in _with_drivers(wanted, cluster):
            mask = installed if mask is None else mask & installed
        for row in _rows_over_limit(wanted, cluster):
            if mask is None:
                mask = np.ones(cluster.nodes.rows, bool)
            mask[row] = False
        return mask


def _rows_over_limit(wanted: _Handles, cluster: Cluster) -> Iterator[int]:
    """The nodes where the wanted volumes would exceed a driver's limit."""
    attached = _attached(cluster)
    for csi_node in cluster.csi_nodes.values():
        row = cluster.nodes.row(name_of(csi_node))
        limits = _limits(csi_node)
        limited_drivers = limits.keys() & wanted.keys()
        if row is None or not limited_drivers:
            continue
        in_use = _handles(list(cluster.nodes.pods[row].values()), cluster)
        for driver, volumes in attached.get(name_of(csi_node), {}).items():
            in_use[driver] |= volumes
        for driver in limited_drivers:
            new = wanted[driver] - in_use[driver]
            if new and len(in_use[driver]) + len(new) > limits[driver]:
                yield row
                break


def _with_drivers(drivers: Iterable[str], cluster: Cluster) -> Iterator[tuple[str, Mask]]:
    """For each driver with `preventPodSchedulingIfMissing`: the reason to reject a node, and the nodes that have it."""
    if not enabled("VolumeLimitScaling"):
        return
    for name in drivers:
        driver = cluster.csi_drivers.get(ObjectKey("", name)) or {}
        if not driver.get("spec", {}).get("preventPodSchedulingIfMissing"):
            continue
        installed = np.zeros(cluster.nodes.rows, bool)
        for csi_node in cluster.csi_nodes.values():
            if (row := cluster.nodes.row(name_of(csi_node))) is not None:
                installed[row] = any(each["name"] == name for each in csi_node["spec"].get("drivers") or ())
        yield f"{name} CSI driver is not installed on the node", installed


def _limits(csi_node: Object) -> dict[str, int]:
    """The most volumes that each driver can attach to the node, for the drivers that report a limit."""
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
                driver, handle = served
                found[driver].add(handle)
        for claim in claims.claims_to_place(pod, cluster):
            storage_class = claims.storage_class_of(claim, cluster) or {}
            driver = driver_of(storage_class.get("provisioner", ""))
            found[driver].add(f"claim {key_of(claim)}")
    return found


def _attached(cluster: Cluster) -> dict[str, _Handles]:
    """Volumes attached to each node. They take a place there even when no pod uses them, until they are detached."""
    found: dict[str, _Handles] = defaultdict(lambda: defaultdict(set))
    for attachment in cluster.volume_attachments.values():
        spec = attachment["spec"]
        volume = cluster.volumes.get(ObjectKey("", spec["source"].get("persistentVolumeName") or ""))
        if volume and (served := handle_of(volume["spec"])):
            _, handle = served
            found[spec["nodeName"]][spec["attacher"]].add(handle)
    return found


class VolumeZone(Filter):
    """Volumes labelled with a zone are reached from nodes of that zone, and from nodes without any zone label."""

    name = "VolumeZone"
    refusal = "node(s) had no available volume zone"
    wakes_on = Change.NODE | Change.STORAGE

    @override
    def filter(self, pod: PodView, cluster: Cluster) -> Mask | None:
        if not pod.claims:
            return None
        mask: Mask | None = None
        nodes = cluster.nodes
        for volume in _volumes_of(pod, cluster):
            for key, instead in ZONE_LABELS.items():
                zones = labels_of(volume).get(key)
                if zones is not None:
                    mask = nodes.alive.copy() if mask is None else mask
                    mask &= _in_zone(zones.split("__"), key, instead, nodes)  # "a__b" means either zone
        if mask is None:
            return None
        has_zone_label = np.logical_or.reduce([nodes.label_column(key) != ABSENT for key in ZONE_LABELS])
        result: Mask = mask | ~has_zone_label
        return result


def _volumes_of(pod: PodView, cluster: Cluster) -> list[Object]:
    """The volumes that the pod's claims name. Raises Unschedulable if one does not exist."""
    for name in pod.claims:
        claim = cluster.claims.get(ObjectKey(pod.namespace, name))
        volume = claims.volume_name(claim) if claim else ""
        if volume and ObjectKey("", volume) not in cluster.volumes:
            raise Unschedulable(f'persistentvolume "{volume}" not found')
    return list(claims.bound_volumes(pod, cluster))


def _in_zone(zones: list[str], key: str, instead: str, nodes: NodeTable) -> Mask:
    """The nodes in one of the zones: by the label `key`, or by the label `instead` on nodes without it."""

    def having(label: str) -> Mask:
        column: Column = nodes.label_column(label)
        return np.isin(column, [nodes.value_id(label, zone.strip()) for zone in zones])

    if key == instead:
        return having(key)
    return np.where(nodes.label_column(key) != ABSENT, having(key), having(instead))


def driver_of(provisioner: str) -> str:
    """The CSI driver that makes the volumes of a StorageClass. Cloud disks from before CSI have one too."""
    return _DRIVERS.get(provisioner, provisioner)


def handle_of(volume: Object) -> tuple[str, str] | None:
    """Driver and handle of a PersistentVolume's source, or of a volume in a pod's specification; None without CSI."""
    csi: Any = volume.get("csi")
    if csi:
        # An inline volume is made together with its pod, and does not count among attached volumes.
        return (csi["driver"], csi["volumeHandle"]) if "volumeHandle" in csi else None
    for kind, (_, driver, field) in _SUCCESSORS.items():
        if source := volume.get(kind):
            return driver, source[field]
    return None
