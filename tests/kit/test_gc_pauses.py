"""The test runs in a process of its own, because settings of the garbage collector affect a whole process."""

import subprocess
import sys

SCRIPT = """
import gc, itertools, logging, sys, types, weakref
from kajitori.kit import gc_pauses

class Cycle:
    def __init__(self):
        self.itself = self

logging.basicConfig(level="INFO", format="%(message)s", stream=sys.stdout)
moments = itertools.chain.from_iterable((0.0, pause_s) for pause_s in (0.01, 0.5, 0.1, 0.7))
gc_pauses.time = types.SimpleNamespace(perf_counter=lambda: next(moments), thread_time=lambda: 0.0)
usual, soon = gc.get_threshold(), []
with gc_pauses.logged_collections(soon.append):
    old = Cycle()
    for _ in range(3):
        gc.collect()
    old = weakref.ref(old)
    gc.collect()
    assert old() is None
assert (gc.get_threshold(), gc.callbacks) == (usual, [])
for call in soon:
    call()
"""


def test_old_cycles_are_collected_and_each_longest_pause_is_logged() -> None:
    done = subprocess.run([sys.executable, "-c", SCRIPT], capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")
    assert [line.split(": ")[1].split(",")[0] for line in done.stdout.splitlines()] == ["500 ms", "700 ms"]
