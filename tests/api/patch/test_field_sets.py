"""Operations on sets in fieldsV1 form agree with those on sets of paths."""

import random

import orjson

from kajitori.api.patch.field_sets import FieldSet, difference, to_fields_v1, without_below, without_subtree

ELEMENTS = ("f:a", "f:b", 'k:{"name":"a"}')


def random_set(rng: random.Random) -> FieldSet:
    return frozenset(tuple(rng.choices(ELEMENTS, k=rng.randint(1, 3))) for _ in range(rng.randrange(12)))


def test_difference_equals_that_of_paths_and_leaves_its_arguments_unchanged() -> None:
    rng = random.Random(1)
    for _ in range(1000):
        one, other = random_set(rng), random_set(rng)
        documents = to_fields_v1(one), to_fields_v1(other)
        assert orjson.dumps(difference(*documents)) == orjson.dumps(to_fields_v1(one - other))
        assert documents == (to_fields_v1(one), to_fields_v1(other))


def test_without_subtree_removes_a_path_and_everything_below_it() -> None:
    rng = random.Random(2)
    for _ in range(1000):
        paths, path = random_set(rng), tuple(rng.choices(ELEMENTS, k=rng.randint(1, 2)))
        assert without_subtree(to_fields_v1(paths), path) == to_fields_v1(without_below(paths, [path]))
