"""The additions that turn the repository's pages into a site: navigation, API reference, and links to directories."""

import importlib
import posixpath
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

_LINK = re.compile(r"\[([^\]]+)\]\((?!\w+:)([^)#\s]+)(#[^)\s]*)?\)")
_TABLE_ROW = re.compile(r"^\| (.*?) \| (.*?) \|", re.MULTILINE)


def _toctree(entries: Iterable[str], caption: str = "") -> str:
    options = f":caption: {caption}\n" if caption else ""
    return f"\n```{{toctree}}\n:hidden:\n:glob:\n{options}\n" + "".join(f"{entry}\n" for entry in entries) + "```\n"


def _group_pages(index: str) -> Iterator[tuple[str, list[str]]]:
    """A caption with its pages for each section of the index, or for each row if the section is a table."""
    for section in index.split("\n## ")[1:]:
        title = section.partition("\n")[0]
        rows = {f"{title}: {topic}": links for topic, links in _TABLE_ROW.findall(section)}
        for caption, links in (rows or {title: section}).items():
            yield caption, [posixpath.normpath(f"docs/{target}") for _, target, _ in _LINK.findall(links)]


def navigation(index: str) -> str:
    """The sidebar: the pages of the index `docs/README.md`, then the Japanese pages and the examples."""
    trees = [_toctree(["All pages <docs/README.md>"])]
    trees += [_toctree(targets, caption) for caption, targets in _group_pages(index) if targets]
    japanese = _toctree(("概要 <README.ja.md>", "docs/ja/*"), "日本語")
    return "".join((*trees, japanese, _toctree(("examples/**/README", "examples/lessons/*"), "Examples")))


def decision_navigation() -> str:
    return _toctree(("0*",))


def api_reference(page: str) -> str:
    """Signatures and docstrings for the names in the tables of `docs/reference/python-api.md`."""
    sections = ["\n## Reference\n"]
    for first, names in _TABLE_ROW.findall(page.partition("\n## Renamed names\n")[0]):
        if module := re.fullmatch(r"`(kajitori[\w.]*)`", first):
            sections.append(f"\n### `{module[1]}`\n```{{eval-rst}}\n")
            sections += (_directive(module[1], name) for name in re.findall(r"`(\w+)`", names))
            sections.append("```\n")
    return "".join(sections)


def _directive(module: str, name: str) -> str:
    value = getattr(importlib.import_module(module), name)
    if isinstance(value, type):
        return f".. autoclass:: {module}.{name}\n   :members:\n   :undoc-members:\n\n"
    if hasattr(value, "__wrapped__") or hasattr(value, "__code__"):
        return f".. autofunction:: {module}.{name}\n\n"
    return f".. py:data:: {module}.{name}\n\n"


def without_directory_links(text: str, page: Path) -> str:
    """A site has no directory listings, so such a link leads to the directory's README, or becomes its text."""

    def replace(link: re.Match[str]) -> str:
        target = page.parent / link[2]
        if not target.is_dir():
            return link[0]
        return f"[{link[1]}]({Path(link[2], 'README.md').as_posix()})" if (target / "README.md").exists() else link[1]

    return _LINK.sub(replace, text)
