"""The laboratory's scheduler plugins. A scheduler configuration names them `kajitori.lab.plugins:CLASS`."""

from kajitori.lab.plugins.fair_share import FairShare
from kajitori.lab.plugins.fgd import Fgd
from kajitori.lab.plugins.gpu_scores import BestFit, DotProd, GpuClustering, GpuPacking, Random
from kajitori.lab.plugins.gpu_share import Gpus, GpuShare
from kajitori.lab.plugins.preparation import Prepared
from kajitori.scheduler.framework import Plugin

BUILT_IN: dict[str, type[Plugin]] = {
    kind.name: kind for kind in (Random, DotProd, GpuClustering, GpuPacking, BestFit, Fgd, FairShare, GpuShare)
}

__all__ = [
    "BUILT_IN",
    "BestFit",
    "DotProd",
    "FairShare",
    "Fgd",
    "GpuClustering",
    "GpuPacking",
    "GpuShare",
    "Gpus",
    "Prepared",
    "Random",
]
