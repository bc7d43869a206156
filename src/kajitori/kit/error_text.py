"""An error as a single line, which a user reads; the traceback stays in the log."""

LINE_CHARACTERS_MAX = 400


def one_line(error: BaseException) -> str:
    """The type and the message of an error, or of each error in a group, on a single line."""
    return shorten("; ".join(dict.fromkeys(_sentence(leaf) for leaf in leaves(error))))


def leaves(error: BaseException) -> list[BaseException]:
    """All errors in a group, however deeply nested; any other error by itself."""
    if isinstance(error, BaseExceptionGroup):
        return [leaf for inner in error.exceptions for leaf in leaves(inner)]
    return [error]


def shorten(text: str) -> str:
    return text if len(text) <= LINE_CHARACTERS_MAX else f"{text[:LINE_CHARACTERS_MAX]}..."


def _sentence(error: BaseException) -> str:
    text = " ".join(str(error).split())
    if isinstance(error, OSError) and error.strerror:
        text = f"{error.filename}: {error.strerror}" if error.filename else error.strerror
    return f"{type(error).__name__}: {text}" if text else type(error).__name__
