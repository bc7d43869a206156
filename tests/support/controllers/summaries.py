"""Fills the summaries that the controllers' pure plans take, and runs controllers on a small application."""

import asyncio
from contextlib import asynccontextmanager, suppress

from kajitori.api.well_known import LABEL_ZONE
from kajitori.controllers.daemonset.nodes import DaemonPods
from kajitori.controllers.run import ControllerManager
from kajitori.controllers.settings import Settings

LABELS = {"app": "web"}


def summarize(summary, pods, now_s=0.0):
    for pod in pods:
        summary.put(pod, now_s)
    return summary


def summarize_daemons(daemonset, nodes, pods, digest, now_s=0.0):
    by_name = {node["metadata"]["name"]: node for node in nodes}
    summary = summarize(DaemonPods(daemonset, by_name.get, by_name), pods, now_s)
    summary.evaluate(digest, now_s)
    return summary


def make_node(name, zone):
    status = {"allocatable": {"cpu": "4"}, "conditions": [{"type": "Ready", "status": "True"}]}
    return {"metadata": {"name": name, "labels": {LABEL_ZONE: zone}}, "spec": {}, "status": status}


def make_object(spec, **metadata):
    return {"metadata": {"name": "web", "namespace": "default", **metadata}, "spec": spec}


def make_template(version):
    container = {"name": "c", "image": f"web:{version}", "ports": [{"name": "http", "containerPort": 8000 + version}]}
    return {"metadata": {"labels": LABELS}, "spec": {"containers": [container]}}


@asynccontextmanager
async def running(loops, controllers, endpoints_per_slice=3):
    manager = ControllerManager(
        loops.api, loops.clock, controllers, settings=Settings(endpoints_per_slice=endpoints_per_slice)
    )
    task = asyncio.ensure_future(manager.run())
    try:
        await loops.clock.settle()
        yield
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task
