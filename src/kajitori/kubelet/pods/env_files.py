"""Reads variables that an init container has left in a file of an emptyDir (KEP-3721): `NAME='value'`, a subset of the
shell's syntax.

A value stands in single quotes, literally, over several lines if need be; a comment may follow. Blank lines and lines
that begin with `#` are ignored. White space before `=` is an error; after it, the value is empty, as in a shell.
"""

FILE_BYTES_MAX = 1024 * 1024
"""Longer files are read only up to this size."""


class WrongEnvFile(ValueError):
    """The file has a syntax error. The message names the line."""


def value_in(text: str, key: str) -> str:
    """The value of `key`; "" when it has none. The text after it is not checked. Raises WrongEnvFile."""
    lines = iter(enumerate((line.removesuffix("\r") for line in text.split("\n")), 1))
    for number, line in lines:
        line = line.lstrip(" \t")
        if not line or line.startswith("#"):
            continue
        name, equals, rest = line.partition("=")
        if not equals or not name or name != name.rstrip(" \t"):
            raise WrongEnvFile(f"line {number}: not of the form NAME='value'")
        value = ""
        # Whitespace directly after the `=` makes the value empty.
        if rest == rest.lstrip(" \t"):
            if not rest.startswith("'"):
                raise WrongEnvFile(f"line {number}: the value must be enclosed in single quotes")
            value, closed, after = rest[1:].partition("'")
            # A quoted value can span several lines.
            while not closed:
                following = next(lines, None)
                if following is None:
                    raise WrongEnvFile(f"line {number}: the quote is not closed")
                _, following_line = following
                more, closed, after = following_line.partition("'")
                value += f"\n{more}"
            after = after.strip(" \t")
            if after and not after.startswith("#"):
                raise WrongEnvFile(f"line {number}: unexpected text after the closing quote")
        if name == key:
            return value
    return ""
