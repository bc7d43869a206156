"""Text is aligned and wrapped by its width in a terminal."""

from kajitori.kit.tables import aligned, display_width
from kajitori.why.text import wrap_sentences


def test_a_japanese_character_or_a_joined_emoji_takes_two_columns_and_a_mark_none():
    texts = ("pod", "ポッド", "e\u0301", "\u200b", "\U0001f468\u200d\U0001f469\u200d\U0001f467")
    assert [display_width(each) for each in texts] == [3, 6, 1, 0, 2]


def test_a_row_in_japanese_is_aligned():
    rows = [("policy", "wait"), ("山田の方式", "3")]
    assert aligned(rows) == ["policy      wait", "山田の方式  3"]
    assert aligned(rows, numeric=True) == ["policy      wait", "山田の方式     3"]


def test_a_word_is_never_split_and_no_line_begins_with_punctuation():
    assert wrap_sentences("  対処: ReplicaSetを調べます。", 15, "ja").split("\n") == [
        "  対処:",
        "      ReplicaSet",
        "      を調べま",
        "      す。",
    ]
    assert wrap_sentences("  実行: kubectl get pods -A", 15, "ja") == "  実行: kubectl get pods -A"
