"""The time limits of calls to the container runtime."""

from kajitori.kubelet.cri import runtime_pb2
from kajitori.kubelet.runtime.cri_runtime import CriRuntime


async def test_a_busy_runtime_has_two_minutes_beyond_the_grace_period_to_stop_a_container(tmp_path):
    calls = []

    async def call(method, request, timeout_s):
        calls.append((runtime_pb2.StopContainerRequest.FromString(request).timeout, timeout_s))
        return b""

    runtime = CriRuntime(str(tmp_path / "cri.sock"))
    runtime._channel.call = call
    await runtime.stop_container("web", 30)
    await runtime.close()
    assert calls == [(30, 150)]
