"""Wrapping by the width in a terminal."""

from kajitori.kit.wrapping import display_width, wrap


def test_a_japanese_character_takes_two_columns_and_a_combining_mark_none():
    assert [display_width(each) for each in ("pod", "ポッド", "ﾎﾟ", "e\u0301")] == [3, 6, 2, 1]


def test_a_command_or_a_word_is_never_split_and_no_line_begins_with_punctuation():
    text = "  対処: `kubectl get pods -A`を実行して、ReplicaSetを調べます。"
    assert wrap(text, 16, indent="    ") == [
        "  対処:",
        "    `kubectl get pods -A`",
        "    を実行して、",
        "    ReplicaSetを",
        "    調べます。",
    ]
    assert wrap("ああああ。", 8, indent="") == ["あああ", "あ。"]
