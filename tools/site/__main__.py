"""Builds the documentation site. A broken link or any other warning fails the build.

    ./run docs [DIRECTORY]

DIRECTORY is `build/site` by default. The site is static, loads nothing from other hosts, and works below any path.
"""

import argparse
import shutil
import sys
from pathlib import Path

from sphinx.cmd.build import build_main

from kajitori import __version__
from tools.harness.cluster import ROOT

_SETTINGS = {
    "project": "Kajitori",
    "release": __version__,
    "extensions": "myst_parser,sphinx.ext.autodoc,sphinx_copybutton,sphinx_reredirects,tools.site.extension",
    "root_doc": "README",
    "include_patterns": "*.md,docs/**.md,examples/**.md",
    "exclude_patterns": ".*,build,docs/configuration.md,src,tests,tools,web",
    "html_theme": "furo",
    "html_title": "Kajitori",
    "html_copy_source": "0",
    "html_show_copyright": "0",
    "html_search_language": "bilingual",
    "highlight_language": "text",
    "copybutton_prompt_text": "$ ",
    "default_role": "code",
    "autodoc_member_order": "bysource",
    "myst_heading_anchors": "6",
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("directory", nargs="?", type=Path, default=ROOT / "build/site")
    site = parser.parse_args().directory
    # Without --fresh-env, Sphinx would not notice a link whose target changed while its own page did not.
    options = ("--isolated", "--quiet", "--fail-on-warning", "--fresh-env", f"--doctree-dir={ROOT / '.cache/doctrees'}")
    settings = (f"--define={name}={value}" for name, value in _SETTINGS.items())
    if code := build_main([*options, *settings, str(ROOT), str(site)]):
        sys.exit(code)
    shutil.copyfile(site / "README.html", site / "index.html")
    print(f"the site is in {site / 'index.html'}")


if __name__ == "__main__":
    main()
