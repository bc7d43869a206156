"""Every field of the files that configure access has an effect, and every mistake in one is reported with its place."""

import dataclasses
from collections.abc import Mapping
from enum import Enum
from pathlib import Path

import pytest
import yaml

from kajitori.api.difference import difference
from kajitori.apiserver.admission.plugin_settings import read_plugin_settings
from kajitori.apiserver.authn.settings import read_authentication
from kajitori.apiserver.authz.settings import read_authorization
from kajitori.apiserver.external.expressions import compiled
from kajitori.configuration.section import BadConfiguration
from tests.support.transcripts import REMOVED, check_transcript, format_json, list_fields, replace_field

FOLDER = Path(__file__).with_name("settings")
READERS = {
    "admission": read_plugin_settings,
    "authentication": lambda file: read_authentication(file, compiled, ["https://own.test"]),
    "authorization": lambda file: read_authorization(file, compiled),
}


def list_variations(document, further):
    for path, value in list_fields(document):
        if isinstance(value, dict):
            yield replace_field(document, (*path, "typo"), 1)
        if isinstance(path[-1], str):
            yield replace_field(document, path, REMOVED)
        if isinstance(value, int) and not isinstance(value, bool):
            yield from (replace_field(document, path, number) for number in (-1, 0))
        yield from (replace_field(document, path, other) for other in further.get(path[-1], ()) if other != value)


def to_json(value):
    if dataclasses.is_dataclass(value):
        value = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    match value:
        case Mapping():
            return {name: to_json(item) for name, item in value.items()}
        case frozenset():
            return sorted(value)
        case list() | tuple():
            return {str(index): to_json(item) for index, item in enumerate(value)}
        case Path() | bytes() | Enum():
            return repr(value).replace("Posix", "")
    return "<program>" if callable(value) else value


@pytest.mark.parametrize("name", READERS)
def test_each_field_has_its_effect(name, tmp_path, monkeypatch):
    def read(document):
        Path("file").write_text(format_json(document))
        return to_json(READERS[name](Path("file")))

    def describe(document):
        try:
            changes = difference(base, read(document))
        except BadConfiguration as error:
            return f"rejected: {error}"
        return "; ".join(f"{each['path']}={format_json(each.get('new'))}" for each in changes) or "no effect"

    monkeypatch.chdir(tmp_path)
    example, further = yaml.safe_load_all((FOLDER / f"{name}.yaml").read_text())
    base = read(example)
    lines = [f"{change}\n  {describe(document)}" for change, document in list_variations(example, further)]
    check_transcript(FOLDER / f"{name}.txt", [format_json(base), *lines])
