"""The responses of the pod-resources API, with which monitoring agents map devices and CPUs to containers."""

from collections.abc import Iterable, Iterator

from kajitori.api.meta import Object, name_of, namespace_of, uid_of
from kajitori.api.objects.pods import containers_in_start_order
from kajitori.kubelet.devices.api import pod_resources_pb2 as pb
from kajitori.kubelet.devices.manager import DeviceManager


def pod_message(manager: DeviceManager, pod: Object) -> pb.Pod:
    """Init containers are listed only if they are sidecars."""
    lasting = (container for container, ends_first in containers_in_start_order(pod["spec"]) if not ends_first)
    containers = [_container(manager, pod, container) for container in lasting]
    return pb.Pod(name=name_of(pod), namespace=namespace_of(pod), containers=containers)


def allocatable_message(manager: DeviceManager) -> pb.AllocatableResponse:
    plugins = manager.plugins
    devices = [each for name in plugins.resources for each in _devices(manager, name, plugins.healthy(name))]
    return pb.AllocatableResponse(devices=devices, cpu_ids=sorted(manager.cpus.allocatable) if manager.cpus else ())


def _container(manager: DeviceManager, pod: Object, container: Object) -> pb.Container:
    held = manager.allocations.held(uid_of(pod), container["name"])
    return pb.Container(
        name=container["name"],
        devices=[each for name, allocation in held.items() for each in _devices(manager, name, allocation["ids"])],
        cpu_ids=manager.cpus.exclusive(uid_of(pod), container["name"]) if manager.cpus else (),
        dynamic_resources=[
            pb.Claim(
                claim_name=use.claim, claim_namespace=namespace_of(pod), claim_resources=map(_claimed, use.devices)
            )
            for use in manager.claims.uses(pod, container)
        ],
    )


def _devices(manager: DeviceManager, resource: str, ids: Iterable[str]) -> Iterator[pb.Devices]:
    for each in ids:
        nodes = [pb.NumaNode(id=node) for node in manager.allocations.device(resource, each).numa_nodes]
        yield pb.Devices(
            resource_name=resource, device_ids=[each], topology=pb.Topology(nodes=nodes) if nodes else None
        )


def _claimed(device: Object) -> pb.ClaimedDevice:
    return pb.ClaimedDevice(
        cdi_devices=[pb.CdiDevice(name=name) for name in device["cdi"]],
        driver_name=device["driver"],
        pool_name=device["pool"],
        device_name=device["device"],
        share_id=device["shareID"] or None,
    )
