"""Finds the word that a learner meant to type."""

from collections.abc import Iterable
from difflib import get_close_matches

from kajitori.kit.translations import Message
from kajitori.learn.shell.call import Context


def suggest(context: Context, typed: str, known: Iterable[str]) -> str:
    """A question that names the most similar word; empty if none is similar."""
    by_letters = {each.lstrip("-"): each for each in known}
    word = typed.lstrip("-").lower()[:100]
    swapped = [each for each in by_letters if sorted(each) == sorted(word)]
    found = swapped or get_close_matches(word, by_letters, 1, 0.75)
    return context.translate(Message(t"Did you mean `{by_letters[found[0]]}`?")) if found else ""
