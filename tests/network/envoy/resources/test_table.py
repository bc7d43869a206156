"""A table behaves as a dictionary, and its copies do not affect each other."""

import random

from kajitori.network.envoy.resources.table import Table, changed_keys


def test_copies_keep_their_entries_and_know_their_differences() -> None:
    rng, pairs = random.Random(1), [(Table[int, object](), dict[int, object]())]
    for _ in range(3000):
        (table, plain), key = rng.choice(pairs), rng.randrange(400)
        if rng.random() < 0.005:
            pairs.append((table.copy(), plain.copy()))
        elif rng.random() < 0.3:
            assert table.pop(key, None) is plain.pop(key, None)
        else:
            table[key] = plain[key] = object()
    first, first_plain = pairs[0]
    for table, plain in pairs:
        assert (dict(table), len(table)) == (plain, len(plain))
        assert sorted(changed_keys(first, table)) == [n for n in range(400) if plain.get(n) is not first_plain.get(n)]
