"""The time limits of calls to the container runtime."""

import asyncio

from kajitori.kubelet.runtime.cri_runtime import CriRuntime


def test_a_busy_runtime_has_two_minutes_beyond_the_grace_period_to_stop_a_container(tmp_path):
    calls = []

    async def stop(request, timeout):
        calls.append((request.timeout, timeout))

    async def main():
        runtime = CriRuntime(str(tmp_path / "cri.sock"))
        runtime._methods["StopContainer"] = stop
        await runtime.stop_container("web", 30)
        await runtime.close()

    asyncio.run(main())
    assert calls == [(30, 150)]
