"""The plugins of the default profile, in upstream's order: the first that rejects a node gives the reason."""

from kajitori.scheduler.framework import Plugin
from kajitori.scheduler.plugins.binder import DefaultBinder
from kajitori.scheduler.plugins.devices import DynamicResources
from kajitori.scheduler.plugins.features import NodeDeclaredFeatures
from kajitori.scheduler.plugins.gates import SchedulingGates
from kajitori.scheduler.plugins.images import ImageLocality
from kajitori.scheduler.plugins.node import NodeAffinity, NodeName, NodeUnschedulable
from kajitori.scheduler.plugins.pod_affinity import InterPodAffinity
from kajitori.scheduler.plugins.ports import NodePorts
from kajitori.scheduler.plugins.preemption import DefaultPreemption
from kajitori.scheduler.plugins.resources import BalancedAllocation, ResourcesFit
from kajitori.scheduler.plugins.sorting import PrioritySort
from kajitori.scheduler.plugins.spread import PodTopologySpread
from kajitori.scheduler.plugins.taints import TaintToleration
from kajitori.scheduler.plugins.volume_limits import NodeVolumeLimits, VolumeRestrictions, VolumeZone
from kajitori.scheduler.plugins.volumes import VolumeBinding

PLUGINS: tuple[type[Plugin], ...] = (
    SchedulingGates,
    PrioritySort,
    NodeUnschedulable,
    NodeName,
    TaintToleration,
    NodeAffinity,
    NodePorts,
    ResourcesFit,
    VolumeRestrictions,
    NodeVolumeLimits,
    VolumeBinding,
    VolumeZone,
    PodTopologySpread,
    InterPodAffinity,
    DynamicResources,
    DefaultPreemption,
    BalancedAllocation,
    ImageLocality,
    DefaultBinder,
    NodeDeclaredFeatures,
)
