"""`--lang`, and the language of the locale."""

import os

import click

LANGUAGES = ("en", "ja")


def language_of_locale() -> str:
    """Return the first of LANGUAGES that the variables ask for, by the rules of gettext."""
    locale = next(filter(None, map(os.environ.get, ("LC_ALL", "LC_MESSAGES", "LANG"))), "C")
    if locale.partition(".")[0] in ("C", "POSIX"):  # scripts set this to get the untranslated text
        return "en"
    wanted = (*os.environ.get("LANGUAGE", "").split(":"), locale)
    return next((name for each in wanted if (name := each[:2]) in LANGUAGES and each[2:3] in ("", "_", ".")), "en")


language_option = click.option(
    "--lang",
    "language",
    type=click.Choice(LANGUAGES),
    default=language_of_locale,
    metavar="en|ja",
    help="Language of the text. [default: that of the locale]",
)
