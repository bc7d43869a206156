from kajitori.api.field_errors import required
from kajitori.api.memoization import memoize_valid


class Check:
    def __init__(self):
        self.looked_at = []

    def __call__(self, document):
        self.looked_at.append(document)
        return [] if document.get("name") else [required("name")]


def memoized(check, entries_max=2, bytes_max=100):
    def look(document):
        return check(document)

    return memoize_valid(entries_max, bytes_max)(look)


def test_valid_document_is_not_revalidated():
    check = Check()
    errors_of = memoized(check)
    assert [errors_of({"name": "a"}) for _ in range(3)] == [[], [], []]
    assert check.looked_at == [{"name": "a"}]


def test_errors_are_found_each_time():
    errors_of = memoized(Check())
    assert errors_of({"name": ""}) == errors_of({"name": ""}) == [required("name")]


def test_oldest_entry_is_evicted():
    check = Check()
    errors_of = memoized(check, entries_max=2)
    for name in "abcb":
        errors_of({"name": name})
    assert len(check.looked_at) == 3
    errors_of({"name": "a"})
    assert len(check.looked_at) == 4


def test_a_long_document_is_checked_each_time():
    check = Check()
    errors_of = memoized(check, bytes_max=100)
    for _ in range(2):
        errors_of({"name": "a" * 100})
    assert len(check.looked_at) == 2
