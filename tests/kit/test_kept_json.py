import tracemalloc

from kajitori.kit.kept_json import dumps_to_keep


def test_a_short_document_takes_little_memory():
    tracemalloc.start()
    try:
        kept = [dumps_to_keep({"n": number}) for number in range(100)]
        size, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert kept[7] == b'{"n":7}'
    assert size < 100 * 200
