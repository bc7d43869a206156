"""The names and rules by which the attach-detach controller and the kubelet agree on a CSI volume."""

import hashlib
from typing import NamedTuple

from kajitori.api.meta import Object, name_of, status_of, uid_of

PLUGIN = "kubernetes.io/csi"
MANAGED_ANNOTATION = "volumes.kubernetes.io/controller-managed-attach-detach"
"""Marks the nodes whose volumes the controller attaches."""

MIGRATED_DRIVERS = {
    "awsElasticBlockStore": "ebs.csi.aws.com",
    "azureDisk": "disk.csi.azure.com",
    "azureFile": "file.csi.azure.com",
    "cinder": "cinder.csi.openstack.org",
    "gcePersistentDisk": "pd.csi.storage.gke.io",
    "portworxVolume": "pxd.portworx.com",
    "vsphereVolume": "csi.vsphere.vmware.com",
}
"""The CSI drivers with which upstream's kubelet mounts in-tree volumes."""


class VolumeId(NamedTuple):
    """A volume of a storage system. Several PersistentVolumes may refer to the same one."""

    driver: str
    handle: str

    @property
    def unique_name(self) -> str:
        """The name in a Node's `volumesInUse` and `volumesAttached`."""
        return f"{PLUGIN}/{self.driver}^{self.handle}"

    def attachment_name(self, node: str) -> str:
        return "csi-" + hashlib.sha256(f"{self.handle}{self.driver}{node}".encode()).hexdigest()


def volume_id(volume: Object) -> VolumeId | None:
    """None for a PersistentVolume of another type."""
    csi = volume["spec"].get("csi")
    return VolumeId(csi["driver"], csi["volumeHandle"]) if csi else None


def parse_unique_name(name: str) -> VolumeId | None:
    driver, separator, handle = name.removeprefix(f"{PLUGIN}/").partition("^")
    return VolumeId(driver, handle) if separator and name.startswith(PLUGIN) else None


def requires_attachment(csi_driver: Object | None) -> bool:
    """A driver without a CSIDriver object requires it."""
    return csi_driver is None or csi_driver["spec"].get("attachRequired") is not False


def attached_names(node: Object) -> list[str]:
    return [entry["name"] for entry in status_of(node).get("volumesAttached") or ()]


def names_in_use(node: Object) -> list[str]:
    return list(status_of(node).get("volumesInUse") or ())


def new_csi_node(node: Object) -> Object:
    """A CSINode without drivers, which is deleted with its Node."""
    owner = {"apiVersion": "v1", "kind": "Node", "name": name_of(node), "uid": uid_of(node)}
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "CSINode",
        "metadata": {"name": name_of(node), "ownerReferences": [owner]},
        "spec": {"drivers": []},
    }
