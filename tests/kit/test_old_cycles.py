"""These tests run in a process of their own, because they freeze everything in it."""

import subprocess
import sys
from textwrap import dedent

import pytest

PRELUDE = """
    import gc, sys, weakref
    from kajitori.kit.old_cycles import LARGE_BLOCKS, STEP, collect_in_steps

    ballast = list(range(LARGE_BLOCKS))

    class Cycle:
        def __init__(self):
            self.itself = self

    held = {number: [Cycle()] for number in range(10 * STEP)}
    gc.collect()
    gc.freeze()
    steps = collect_in_steps([sys.modules])
    all_tracked = lambda: all(gc.is_tracked(each) and gc.is_tracked(each[0]) for each in held.values())
"""


def run(script: str) -> None:
    done = subprocess.run([sys.executable, "-c", dedent(PRELUDE) + dedent(script)], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


def test_frozen_cycles_are_freed_although_no_collection_looks_at_the_live_data() -> None:
    run("""
        dead = [weakref.ref(held.pop(number)[0]) for number in range(0, 10 * STEP, 1000)]
        looked_at = []
        gc.callbacks.append(lambda phase, info: looked_at.append(len(gc.get_objects())))
        for number, _ in enumerate(steps):
            held.update({(number, n): [Cycle()] for n in range(1000 if number < 15 else 1)})
            gc.freeze()
        assert not any(each() for each in dead)
        assert max(looked_at) < 15_000
        assert all_tracked() and all(each[0].itself is each[0] for each in held.values())
    """)


@pytest.mark.parametrize(
    "container",
    [
        "collections.OrderedDict(a=Cycle())",
        "collections.defaultdict(list, a=Cycle())",
        "collections.Counter({Cycle(): 1})",
        "collections.deque([Cycle()])",
        "array.array('i')",
        "contextvars.copy_context()",
    ],
)
def test_no_collection_looks_at_the_containers_of_the_standard_library(container: str) -> None:
    run(f"""
        import array, collections, contextvars
        data = [{container} for _ in range(5 * STEP)]
        looked_at = []
        gc.callbacks.append(lambda phase, info: looked_at.append(len(gc.get_objects())))
        gc.disable()
        gc.freeze()
        list(steps)
        assert max(looked_at) < 15_000
        assert all(map(gc.is_tracked, data))
        del data
    """)


def test_a_large_dictionary_that_changes_during_a_search_does_not_become_young() -> None:
    run("""
        gc.disable()
        for number, _ in enumerate(steps):
            held[-number] = [Cycle()]
            assert id(held) not in map(id, gc.get_objects())
        assert number > 20 and all_tracked() and gc.is_tracked(held)
    """)


def test_objects_that_die_during_one_search_are_freed_by_the_next() -> None:
    run("""
        while gc.is_tracked(held[0][0]):
            next(steps)
        dead = weakref.ref(held.pop(0)[0])
        list(steps)
        list(collect_in_steps([sys.modules]))
        assert dead() is None
    """)


def test_a_search_that_is_closed_early_leaves_everything_tracked() -> None:
    run("""
        while all_tracked():
            next(steps)
        steps.close()
        assert all_tracked()
    """)


def test_weak_references_with_callbacks_survive_a_search() -> None:
    """The collector moves such a reference between its lists, and crashes if it is in none."""
    run("""
        values = weakref.WeakValueDictionary({"dead": held.pop(0)[0], "alive": held[1][0]})
        list(steps)
        assert list(values) == ["alive"]
    """)


def test_a_small_process_hides_nothing() -> None:
    run("""
        del ballast
        dead = weakref.ref(held.pop(0)[0])
        assert not list(steps) and dead() is None
    """)
