"""Puts an observation into the words of its case, in every language."""

from collections.abc import Mapping

from kajitori.kit.translations import LANGUAGES, Message, fill, rewrite, translate
from kajitori.why.cases import cases_of
from kajitori.why.facts.json_lines import quote_by_message
from kajitori.why.masking import Mask
from kajitori.why.observations import Observation

_PARAMETER_MAX = 2000


def describe(seen: Observation, mask: Mask | None = None) -> Message:
    """Return its message, with credentials masked."""
    return fill_template(cases_of(seen.check)[seen.case].message, mask_parameters(seen, mask or Mask()))


def fill_template(template: Mapping[str, str], parameters: Mapping[str, str]) -> Message:
    """`template` is by language. Without a translation, it stays in English."""
    text = Message.from_id(template["en"], parameters)
    text.translations = {
        language: fill(template[language], {name: translate(value, language) for name, value in parameters.items()})
        for language in LANGUAGES
        if template.get(language)
    }
    return text


def mask_parameters(seen: Observation, mask: Mask) -> dict[str, str]:
    def shorten(text: str) -> str:
        return text.rstrip()[:_PARAMETER_MAX]

    return {name: rewrite(quote(str(each), mask), shorten) for name, each in seen.parameters.items()}


def quote(text: str, mask: Mask) -> str:
    """Return a text as a finding may show it. A credential may be known by its field, or only without its escapes."""
    masked = mask.hide(text)
    plain = rewrite(masked, quote_by_message)
    return masked if plain == masked else mask.hide(plain)
