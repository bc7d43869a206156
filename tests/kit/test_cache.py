from kajitori.kit.cache import BoundedCache


def filled():
    cache = BoundedCache(3)
    cache.update(a=1, b=False, c=3)
    return cache


def test_a_new_entry_evicts_the_oldest_even_if_that_was_read():
    cache = filled()
    assert (cache["a"], cache.get("a")) == (1, 1)
    cache["d"] = 4
    assert list(cache) == ["b", "c", "d"]


def test_an_assignment_to_a_known_key_evicts_nothing_and_makes_it_the_newest():
    cache = filled()
    cache["a"] = 5
    assert list(cache.items()) == [("b", False), ("c", 3), ("a", 5)]


def test_a_used_entry_becomes_the_newest():
    cache = filled()
    assert (cache.use("b"), cache.use("absent"), cache.use_or_make("a", list)) == (False, None, 1)
    assert cache.use_or_make("d", list) == []
    assert list(cache) == ["b", "a", "d"]
