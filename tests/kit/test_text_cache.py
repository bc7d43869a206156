from kajitori.kit.text_cache import text_cache


def test_only_short_texts_are_cached() -> None:
    asked: list[str] = []

    @text_cache(entries_max=2, length_max=3)
    def upper(text: str) -> str:
        asked.append(text)
        return text.upper()

    assert [upper(text) for text in ("abc", "abc", "abcd", "abcd")] == ["ABC", "ABC", "ABCD", "ABCD"]
    assert asked == ["abc", "abcd", "abcd"]


def test_least_recently_used_text_is_evicted() -> None:
    asked: list[str] = []

    @text_cache(entries_max=2, length_max=3)
    def same(text: str) -> str:
        asked.append(text)
        return text

    for text in ("a", "b", "c", "a"):
        same(text)
    assert asked == ["a", "b", "c", "a"]
