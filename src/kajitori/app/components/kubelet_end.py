"""Ends a node's kubelet before its pods are stopped, while the same process continues to resolve their names."""

import asyncio
import os
from pathlib import Path

from kajitori.cluster.host.processes import END_KUBELET
from kajitori.kit.files import replace_file
from kajitori.kit.services import run_until
from kajitori.kit.system import signals
from kajitori.kubelet.kubelet import Kubelet


async def run_until_pods_stop(kubelet: Kubelet | None, confirmation: Path) -> None:
    """Run the kubelet, if the node has one, until `END_KUBELET`. Then confirm its end, and wait to be cancelled.

    The supervisor ends an agent that does not confirm in time.
    """
    ending = asyncio.Event()
    signals.on_signal((END_KUBELET,), lambda _: ending.set())
    if kubelet is None:
        await ending.wait()
    else:
        await run_until(ending, kubelet.run())
        # A container that started after the pods were listed would get no stop signal.
        await kubelet.wait_for_last_actions()
    replace_file(confirmation, str(os.getpid()).encode())
    await asyncio.Event().wait()
