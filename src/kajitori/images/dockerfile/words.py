"""Quotes, escapes and variables in the arguments of instructions."""

import re
from collections.abc import Mapping

from kajitori.images.dockerfile.errors import Rejected

NESTING_MAX = 50
EXPANDED_CHARACTERS_MAX = 1 << 20
_NAME = re.compile(r"\d+|[@*#?$!-]|\w*")
_OPERATOR = re.compile(r"\}|:?[-+?]|##?|%%?|//?")


def split_words(text: str, escape: str) -> list[str]:
    """Split at white space outside quotes. The words keep their quotes and escapes."""
    mark = re.escape(escape)
    return re.findall(rf"""(?:{mark}.|'[^']*'?|"(?:{mark}.|[^"])*"?|\S)+""", text)


def expand(text: str, variables: Mapping[str, str], escape: str = "\\", *, quotes: bool = True) -> str:
    """Replace variables, and remove escapes and quotes. In a heredoc, `quotes` have no meaning. Raises Rejected."""
    return _Expansion(text, variables, escape, quotes).until("")


class _Expansion:
    def __init__(self, text: str, variables: Mapping[str, str], escape: str, quotes: bool) -> None:
        self._text, self._variables, self._escape, self._quotes = text, variables, escape, quotes
        self._position = self._depth = 0

    def until(self, end: str, *, keep_escapes: bool = False) -> str:
        """Consume the text up to and including `end`; "" is the end of the text."""
        result = ""
        while (character := self._next()) != end:
            if not character:
                raise Rejected(f"{self._text} lacks a closing {end}")
            if character == "$":
                result += self._variable()
            elif character == self._escape:
                result += (character if keep_escapes else "") + self._next()
            elif character in "'\"" and self._quotes:
                result += self._quoted(character)
            else:
                result += character
            if len(result) > EXPANDED_CHARACTERS_MAX:
                raise Rejected(f"a value is longer than {EXPANDED_CHARACTERS_MAX} characters: move it into a file")
        return result

    def _next(self) -> str:
        self._position += 1
        return self._text[self._position - 1 : self._position]

    def _take(self, pattern: re.Pattern[str]) -> str:
        found = pattern.match(self._text, self._position)
        self._position = found.end() if found else self._position
        return found[0] if found else ""

    def _quoted(self, quote: str) -> str:
        result = ""
        while (character := self._next()) != quote:
            if not character:
                raise Rejected(f"{self._text} lacks a closing {quote}")
            if quote == '"' and character == "$":
                character = self._variable()
            elif quote == '"' and character == self._escape:
                is_escape = self._text.startswith(('"', "$", character), self._position)
                character = self._next() if is_escape else character
            result += character
        return result

    def _variable(self) -> str:
        if not self._text.startswith("{", self._position):
            name = self._take(_NAME)
            return self._variables.get(name, "") if name else "$"
        self._position += 1
        name, operator = self._take(_NAME), self._take(_OPERATOR)
        if not name or not operator or self._depth == NESTING_MAX:
            raise Rejected(f"{self._text} has an invalid substitution: use a form such as ${{NAME:-default}}")
        self._depth += 1
        value = self._substituted(name, operator)
        self._depth -= 1
        return value

    def _substituted(self, name: str, operator: str) -> str:
        value = self._variables.get(name, "")
        if operator == "}":
            return value
        if operator[0] == "/":
            pattern = "".join(_regex_parts(self.until("/", keep_escapes=True), greedy=True))
            replacement = self.until("}", keep_escapes=True)
            return re.sub(pattern, lambda _: replacement, value, count=0 if operator == "//" else 1)
        word = self.until("}", keep_escapes=operator[0] in "#%")
        if operator[0] in "#%":
            # A suffix is a prefix of the reversed text.
            order = 1 if operator[0] == "#" else -1
            pattern = "".join(_regex_parts(word, greedy=len(operator) == 2)[::order])
            return re.sub(f"^{pattern}", "", value[::order], count=1)[::order]
        is_set = bool(value) if operator[0] == ":" else name in self._variables
        if operator[-1] == "+":
            return word if is_set else ""
        if operator[-1] == "?" and not is_set:
            raise Rejected(f"{name}: {word or 'it needs a value'}; set it with --build-arg {name}=VALUE")
        return value if is_set else word


def _regex_parts(pattern: str, *, greedy: bool) -> list[str]:
    wildcards = {"*": ".*" if greedy else ".*?", "?": "."}
    return [wildcards.get(part) or re.escape(part[-1]) for part in re.findall(r"\\.|.", pattern)]
